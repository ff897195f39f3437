#ifndef WORKER_REPLICA_REQUESTS_PASSING_REMOTE_H
#define WORKER_REPLICA_REQUESTS_PASSING_REMOTE_H

#include "worker/replica/base/context.h"

/* Handles requests that other nodes pass on to this one, and their answers to requests that this node has passed on
 * (forward.h). */
void remote_init(struct replica *r);

void on_forward(struct replica *r, uint64_t from, const struct peer_forward *m);
void on_refuse(struct replica *r, uint64_t from, const struct peer_refuse *m);
void on_ask(struct replica *r, uint64_t from, const struct peer_ask *m);
void on_tell(struct replica *r, uint64_t from, const struct peer_tell *m);

#endif
