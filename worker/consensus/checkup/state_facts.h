#ifndef WORKER_CONSENSUS_CHECKUP_STATE_FACTS_H
#define WORKER_CONSENSUS_CHECKUP_STATE_FACTS_H

#include "common/diagnosis/evidence.h"
#include "worker/replica/replica.h"

/* Doctor lists quotas and principals, which takes a leader. A node brings its own copies of them into the same form. */

/* For `quotas` of struct evidence. The caller owns it. */
json_t *state_facts_quotas(const struct quota_summary *summary, bool alarm);
/* Replaces *roll. It visits only the few principals that findings name. */
void state_facts_roll(const struct principals *all, uint64_t now_ms, struct roll *roll);

#endif
