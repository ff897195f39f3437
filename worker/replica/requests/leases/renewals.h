#ifndef WORKER_REPLICA_REQUESTS_LEASES_RENEWALS_H
#define WORKER_REPLICA_REQUESTS_LEASES_RENEWALS_H

#include "worker/replica/base/context.h"

/*
 * On the leader, answers renewals on the loop, so that they do not wait for a busy state lane (docs/decisions/0069). They have
 * had their read round. Those that worker/kv/lease/renewal.h does not acknowledge go to the lane, as all other reads do.
 */
struct timers;

void renewals_init(struct replica *r);
void renewals_fini(struct replica *r);

/* Call it for all entries that are submitted to the state lane. */
void renewals_note_entries(struct replica *r, const struct entry *entries, size_t count);
/* Call it when a survey that was submitted in this term has come back. Borrows the timers while this node leads in that term. */
void renewals_lend_timers(struct replica *r, uint64_t term, struct timers *timers);
/* Call it once a turn, before reads_turn() and reaper_survey(). */
void renewals_turn(struct replica *r);

#endif
