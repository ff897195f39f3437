#ifndef WORKER_REPLICA_ROUTE_H
#define WORKER_REPLICA_ROUTE_H

#include "worker/replica/base/context.h"

/*
 * Decides where a request goes next: into the log, to the leader, to this node's own state, or into a queue until one
 * of these is possible. requests/request.c has what happens to it there.
 */

/* Call it once a turn. Routes all new requests in order of arrival, and asks raft one question for all reads that
 * need it. */
void route_new(struct replica *r);

#endif
