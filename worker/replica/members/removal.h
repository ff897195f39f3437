#ifndef WORKER_REPLICA_MEMBERS_REMOVAL_H
#define WORKER_REPLICA_MEMBERS_REMOVAL_H

#include "worker/replica/base/context.h"

/*
 * Nodes that are no longer members, because a committed configuration has removed or replaced their incarnation. The
 * members tell such a node. It saves that durably, and stays silent in raft from then on. It goes on serving clients
 * by passing their requests to the members that it knows.
 */
void removal_init(struct replica *r);

/* Has a committed configuration removed this incarnation? */
bool removal_is_gone(const struct replica *r, uint64_t incarnation);
/* Tells one removed node, or all of them. */
void removal_tell(struct replica *r, uint64_t incarnation);
void removal_tell_all(struct replica *r);
/* For the leader, periodically: tells removed nodes that are connected. */
void removal_tick(struct replica *r);

/* Notes and logs that this node was removed, by the configuration at `index`; 0: it was known at the start. */
void removal_note(struct replica *r, uint64_t index);
/* This node was removed. It never takes part in raft again, and saves that durably. */
void removal_leave(struct replica *r, uint64_t index);
/* Believes a member at once, unless another node leads. Any other sender is believed only if no leader is heard in
 * the next few election timeouts, which removal_turn() watches (docs/decisions/0027). */
void on_gone(struct replica *r, uint64_t from, const struct peer_gone *m);
void removal_turn(struct replica *r);
struct instant removal_deadline(const struct replica *r);
/* Has this node been told of its removal, and does not believe it yet? */
bool removal_is_in_doubt(const struct replica *r);

#endif
