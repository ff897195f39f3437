#ifndef WORKER_REPLICA_REQUESTS_ADMIN_TRANSFER_H
#define WORKER_REPLICA_REQUESTS_ADMIN_TRANSFER_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Leadership is transferred because somebody asked for it (REQUEST_TRANSFER, whose data is the id of the member that is
 * to lead, or empty). The leader is told once, here or by a frame; the request is answered when this node follows a
 * leader of a later term, so that whoever asked finds the new one through this node at once.
 */

/* On a node with a log. */
void transfer_route(struct replica *r, struct pending *p, const struct raft_view *v);
/* Asks the leader, which must be known, for a transfer to this node. Nobody waits for the outcome. Returns the number of the
 * request. `unreached` is as in the message. */
uint64_t transfer_claim(struct replica *r, struct bytes unreached);
void transfer_leader_changed(struct replica *r);
/* The leader that was told refused. */
void transfer_refused(struct replica *r, struct pending *p, enum err e);
void on_transfer(struct replica *r, uint64_t from, const struct peer_transfer *m);

#endif
