#ifndef WORKER_REPLICA_MEMBERS_LEVEL_RAISE_H
#define WORKER_REPLICA_MEMBERS_LEVEL_RAISE_H

#include "worker/replica/base/context.h"

/*
 * The leader raises the cluster's feature level (worker/kv/format/feature.h) when all members have announced that they know
 * a higher one. This includes learners and members that are away.
 */
void level_raise_init(struct replica *r);
void level_raise_fini(struct replica *r);

/* For the leader, periodically. Logs the levels that members announce, and raises the cluster's level if possible. */
void level_raise_tick(struct replica *r);
void level_raise_leader_changed(struct replica *r);

#endif
