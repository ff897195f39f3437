#ifndef WORKER_REPLICA_LOCAL_H
#define WORKER_REPLICA_LOCAL_H

#include "worker/replica/base/context.h"

/* Requests about this node, which never go to another one: its status, its health, its backup and its purge. */

bool local_serves(enum request_kind kind);
/* Takes a request that has passed the gate. It is answered at the end of the turn, or later. */
void local_serve(struct replica *r, enum request_kind kind, enum read_level level, uint32_t client,
    uint64_t id, struct bytes credential, struct instant deadline);

#endif
