#ifndef WORKER_REPLICA_REQUESTS_TIMING_H
#define WORKER_REPLICA_REQUESTS_TIMING_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/* Adds to a slow answer where its time was spent, and which limit has held it, for the log of slow requests. */
void timing_put(const struct replica *r, struct pending *p, struct ipc_answer *a);

#endif
