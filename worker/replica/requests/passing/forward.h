#ifndef WORKER_REPLICA_REQUESTS_PASSING_FORWARD_H
#define WORKER_REPLICA_REQUESTS_PASSING_FORWARD_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/* Passes requests on to other nodes. A write goes to the leader as a command; the leader proposes it or refuses it
 * for good. Other requests are passed on whole, and the other node answers them. The answers arrive in remote.c. */

/* Sends a write to the leader of v's term. False: that is not possible now, and it will be routed again. */
bool forward_write(struct replica *r, struct pending *p, const struct raft_view *v);
/* Passes a whole request on to another node. A read may be sent again later; for any other kind, a lost answer means
 * that the outcome is unknown. `relayed`: this node can't answer it itself, so the receiver must not pass it on to
 * another such node. */
void forward_whole(struct replica *r, struct pending *p, uint64_t whom, enum read_level level, bool relayed);
/* Call it when the connection to this peer has been restored. */
void forward_reconnected(struct replica *r, uint64_t peer);
/* Tells a node that its request of this term was not executed and never will be. */
void send_refuse(struct replica *r, uint64_t to, uint64_t term, uint64_t number, enum err e);

#endif
