#ifndef WORKER_REPLICA_REQUESTS_ADMIN_QUOTA_KEEPER_H
#define WORKER_REPLICA_REQUESTS_ADMIN_QUOTA_KEEPER_H

#include "worker/replica/base/context.h"

/*
 * The upkeep of quotas (docs/decisions/0074). The leader proposes its option [state] quota while the state has another limit. It also
 * proposes the entries that count the use of a new quota, one at a time. Every node logs the alarm, and keeps its metrics fresh.
 */
void quota_keeper_init(struct replica *r);

/* As reaper_note_cost(). */
void quota_keeper_note_cost(struct replica *r, uint64_t index, uint64_t cost);
/* Call it once a turn, before raft runs. */
void quota_keeper_turn(struct replica *r);
struct instant quota_keeper_deadline(const struct replica *r);

#endif
