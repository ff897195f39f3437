#ifndef WORKER_REPLICA_REQUESTS_PASSING_REDIRECT_H
#define WORKER_REPLICA_REQUESTS_PASSING_REDIRECT_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Requests that only the leader may execute. This is decided once, before anything is done for the request, so a
 * redirected request was certainly not applied. A node that was removed or has no cluster does not redirect.
 */

/* Marks a new request as one for the leader only. It has less time until it is known who leads. */
void redirect_begin(struct replica *r, struct pending *p);
/* False if this node must not or can't execute it yet; then it was answered or queued. */
bool redirect_may_go_on(struct replica *r, struct pending *p, const struct raft_view *v);

#endif
