#ifndef WORKER_REPLICA_REQUESTS_PASSING_INTEREST_H
#define WORKER_REPLICA_REQUESTS_PASSING_INTEREST_H

#include "worker/replica/base/context.h"

/*
 * The leader may hold entries back from a follower that has not asked for a read index lately (worker/raft/thrift.h). Watches, waiters
 * for locks and stale reads need no such index, but they need the entries. So a follower that has them asks anyway, while its log grows.
 */
void interest_init(struct replica *r);
/* Call it once a turn, after the requests were routed. `has_streams`: there are watches or waiters. */
void interest_turn(struct replica *r, bool has_streams);

#endif
