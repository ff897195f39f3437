#ifndef WORKER_REPLICA_REQUESTS_PASSING_RELAY_H
#define WORKER_REPLICA_REQUESTS_PASSING_RELAY_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * A node that can't use its own state serves its clients by passing requests on. A node that is no member asks any
 * member that it knows; one that is quarantined, lags (lag.h) or has no room for a write asks the leader. Such requests
 * are marked, so that two such nodes don't pass them back and forth.
 */

/* This node belongs to no cluster, so it must not pass on a request that was relayed to it. */
bool relay_is_outside(const struct replica *r);
/* Must this node pass the request on, because it can't use its own state for it? */
bool relay_is_due(const struct replica *r, const struct pending *p);
void relay_route(struct replica *r, struct pending *p, const struct raft_view *v);

#endif
