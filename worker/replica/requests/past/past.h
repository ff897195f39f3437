#ifndef WORKER_REPLICA_REQUESTS_PAST_PAST_H
#define WORKER_REPLICA_REQUESTS_PAST_PAST_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * Reads of a revision that this node does not have. Its own state is not enough to refuse them:
 *
 * - The revision is above its own, but the node may lag. The read is repeated as a linearizable one.
 * - The revision is below its floor, but another member's window may be longer. The members are asked in turn until one has it.
 * - A key's history, or the search for a time, has reached its floor. They are asked too, and the longest window answers.
 */

#define PAST_UNREADABLE                                                                                      \
	"a node that has this revision cannot open its file now, for example for lack of descriptors (see "  \
	"its log); repeat it later"

/* Call it with the result of this node's own state. True: the read is routed again, and must not be answered yet. */
bool past_tries_again(struct replica *r, struct pending *p, const struct kv_result *result);

/* --- for past_ask.c --- */

/* Returns the floor at which a result has ended; 0: it has met none. */
uint64_t past_floor_met_by(const struct kv_result *result);
bool past_may_others_have_more(const struct replica *r, const struct pending *p, uint64_t floor);
/* Notes a result that has met a floor. Returns whether it is the best one so far. */
bool past_note_short_result(struct past_search *s, uint64_t from, const struct kv_result *result);
/* Is this the read of a watch, and is it too early to refuse it after so many answers? After a takeover only one node has etcd's past,
 * and its restart must not make all watchers list again. So for a while a refusal needs the answers of all members. */
bool past_is_awaited(const struct replica *r, const struct pending *p, unsigned answers);
/* Returns the next member to ask after the leader; 0: nobody is left. */
uint64_t past_next_member(const struct replica *r, const struct pending *p);

#endif
