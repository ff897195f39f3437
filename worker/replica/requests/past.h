#ifndef WORKER_REPLICA_REQUESTS_PAST_H
#define WORKER_REPLICA_REQUESTS_PAST_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Reads of a revision that this node does not have. Its own state is not enough to refuse them:
 *
 * - The revision is above its own, but the node may lag. The read is repeated as a linearizable one.
 * - The revision is below its floor, but another member's window may be longer. The members are asked in turn until one has it.
 * - A key's history, or the search for a time, has reached its floor. They are asked too, and the longest window answers.
 *
 * The leader comes first, and is asked until it answers. Any other member is passed over if it is unreachable, fails, or is silent
 * for two election timeouts. So a refusal does not wait for a node that hangs.
 */

#define PAST_UNREADABLE                                                                                      \
	"a node that has this revision cannot open its file now, for example for lack of descriptors (see "  \
	"its log); repeat it later"

/* Call it with the result of this node's own state. True: the read is routed again, and must not be answered yet. */
bool past_tries_again(struct replica *r, struct pending *p, const struct kv_result *result);
/* Is another node to be asked for this read? Then past_route() routes it. */
bool past_is_due(const struct pending *p);
void past_route(struct replica *r, struct pending *p, const struct raft_view *v);
/* Takes the encoded result of another node. If all nodes lack the revision, the client gets the lowest of their floors. */
void past_answer(struct replica *r, struct pending *p, struct bytes result, uint64_t revision);
/* Another node has answered a request with an error. True: the search goes on without that node. */
bool past_takes_error(struct replica *r, struct pending *p, enum err e);

#endif
