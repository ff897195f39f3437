#ifndef WORKER_REPLICA_MEMBERS_PRIORITY_H
#define WORKER_REPLICA_MEMBERS_PRIORITY_H

#include "worker/replica/base/context.h"

/*
 * Moves the leadership to the healthy voter of the best priority (docs/decisions/0113). A voter that outranks its leader asks for a
 * transfer, once it has been healthy throughout a pause. That pause begins as options.priority_delay. It doubles whenever the voter asks
 * in vain or loses the leadership unasked, up to PRIORITY_DELAYS_MAX times the delay. Leading for that long resets it.
 */
#define PRIORITY_DELAYS_MAX 60

void priority_init(struct replica *r);
/* Also tells raft the priorities of the members. Call it before raft runs. */
void priority_turn(struct replica *r);
void priority_leader_changed(struct replica *r);
void priority_read_done(struct replica *r, const struct raft_read_done *done);
struct instant priority_deadline(const struct replica *r);
/* Does this node outrank its leader? */
bool priority_is_waiting(const struct replica *r);
/* From now on the node never asks. */
void priority_renounce(struct replica *r);

#endif
