#ifndef WORKER_REPLICA_REQUESTS_WATCHES_WATCH_GROUP_H
#define WORKER_REPLICA_REQUESTS_WATCHES_WATCH_GROUP_H

#include <sys/queue.h>

#include "worker/replica/base/answer_streams.h"

/*
 * The watches of one call form a group, and share its credit (docs/decisions/0050). Those that wait for credit stand in the group's
 * queue, and groups take turns. A watch whose request names no group has one to itself.
 */
struct watch_group;

/* Embed it in a watch. */
struct group_member {
	struct watch_group *group;
	uint32_t reserved; /* bytes of credit, for the piece that it is reading */
	bool waits;
	bool is_alone; /* the group has no name */
	TAILQ_ENTRY(group_member) in_queue;
};

struct watch_groups {
	LIST_HEAD(, named_group) named; /* they last until their client cancels them */
	size_t named_count;
	TAILQ_HEAD(ready_groups, watch_group) ready; /* a member waits, and there is credit for it */
};

void watch_groups_init(struct watch_groups *all);
/* Call it when all members have left. */
void watch_groups_fini(struct watch_groups *all);
/* Takes a member that waits and has credit out of its queue: the one whose turn it is, or the `newest`. Returns NULL if there is none. */
struct group_member *watch_groups_next(struct watch_groups *all, bool newest);

/* Makes the group pay for the pieces of an open stream. `id` is that of REQUEST.group. */
void watch_group_join(struct replica *r, struct watch_groups *all, struct group_member *m,
    struct answer_stream *s, uint64_t id);
void watch_group_leave(struct group_member *m);

/* Call it from the feed() of the member's stream, which only one without a named group gets. */
void watch_group_note_credit(struct group_member *m);
/* Returns the group's credit in bytes; 0 if it has sent more than that. */
uint32_t watch_group_credit(const struct group_member *m);
/* May a member whose turn it is take a finished piece of this size? Beside others it may overdraw, or each would need its own. */
bool watch_group_affords(const struct group_member *m, size_t bytes);
/* Puts the member into the queue or takes it out. One that waits already keeps its place. */
void watch_group_set_waiting(struct group_member *m, bool waits);
/* Sets credit aside for a read, so that the reads of a group do not add up to more than it has. Returns how much. */
uint32_t watch_group_reserve(struct group_member *m, uint32_t most);
void watch_group_release(struct group_member *m);

#endif
