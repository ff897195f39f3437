#ifndef WORKER_REPLICA_MEMBERS_ADDRESSES_H
#define WORKER_REPLICA_MEMBERS_ADDRESSES_H

#include "worker/replica/base/context.h"

/*
 * Keeps the members' addresses up to date (docs/decisions/0024). Each member announces its addresses in its hello.
 * The leader logs them when it has dialed the announced peer address and this incarnation has answered there, so the
 * log never names an address at which the member is not. The configuration also contains the start counter with which
 * a member announced its addresses, so that a delayed hello of an earlier run changes nothing.
 *
 * A member that has known no leader for a while may have outdated addresses. It then also dials [cluster] members,
 * and addresses that it learns from the nodes in [cluster] join (join.h).
 */
#define HINTS_MAX 32

void addresses_init(struct replica *r);
void addresses_fini(struct replica *r);

/* For members: notes whether a leader is known. */
void addresses_tick(struct replica *r);
/* For the leader: logs the addresses that members announce. */
void addresses_follow(struct replica *r);
/* If the member is this node, gives it the name and the client URLs that the leader is about to log. */
void addresses_anticipate(const struct replica *r, struct raft_member *m);

/* Somebody has named peer addresses at which members may be found; copies. */
void addresses_take_hints(struct replica *r, const struct bytes *peers, size_t count);
/* Returns these addresses; borrowed. */
char *const *addresses_hints(const struct replica *r, size_t *count);
/* True if no leader has been known for some time, so the members may have moved. */
bool addresses_are_lost(const struct replica *r);

#endif
