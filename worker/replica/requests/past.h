#ifndef WORKER_REPLICA_REQUESTS_PAST_H
#define WORKER_REPLICA_REQUESTS_PAST_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Reads of a revision that this node does not have. Its own state is not enough to refuse them:
 *
 * - The revision is below its floor, but the leader's window may be longer. The leader is asked until it answers,
 *   or the time of the read is over.
 * - The revision is above its own, but the node may lag. The read is repeated as a linearizable one.
 * - A key's history, or the search for a time, has reached its floor. The leader is asked too, and the longer window answers.
 */

#define PAST_UNREADABLE                                                                                      \
	"a node that has this revision cannot open its file now, for example for lack of descriptors (see "  \
	"its log); repeat it later"

/* Call it with the result of this node's own state. True: the read is routed again, and must not be answered yet. */
bool past_tries_again(struct replica *r, struct pending *p, const struct kv_result *result);
/* Is another node to be asked for this read? Then past_route() routes it. */
bool past_is_due(const struct pending *p);
void past_route(struct replica *r, struct pending *p, const struct raft_view *v);
/* Answers a request with the encoded result of another node. If both nodes lack the revision, the client gets the lower of
 * their floors. */
void past_answer(struct replica *r, struct pending *p, struct bytes result, uint64_t revision);

#endif
