#ifndef WORKER_REPLICA_REQUESTS_PAST_PAST_ASK_H
#define WORKER_REPLICA_REQUESTS_PAST_PAST_ASK_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Asks the members in turn for a revision that this node lacks, once past.h has begun the search.
 *
 * The leader comes first, and is asked until it answers. Any other member is passed over if it is unreachable, fails, or is silent
 * for two election timeouts. So a refusal does not wait for a node that hangs.
 */

/* Is another node to be asked for this read? Then past_route() routes it. */
bool past_is_due(const struct pending *p);
void past_route(struct replica *r, struct pending *p, const struct raft_view *v);
/* Takes the encoded result of another node. If all nodes lack the revision, the client gets the lowest of their floors. */
void past_answer(struct replica *r, struct pending *p, struct bytes result, uint64_t revision);
/* Another node has answered a request with an error. True: the search goes on without that node. */
bool past_handle_error(struct replica *r, struct pending *p, enum err e);

#endif
