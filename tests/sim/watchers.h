#ifndef TESTS_SIM_WATCHERS_H
#define TESTS_SIM_WATCHERS_H

#include "tests/sim/plan.h"
#include "worker/kv/kv.h"
#include "worker/replica/replica.h"

/*
 * Clients that watch keys, in every other universe. They give credit irregularly, stall, leave, and resume on any node.
 * watch_laws.h judges their events. These laws are about their streams:
 *
 *	credit		only the first answer needs none, and only the last event of a piece may exceed it
 *	progress	a stream with credit is not silent for longer than it has asked
 *	requested	a mark on request comes once, and is not below the revision that the node had then
 *	compacted	the position is below the floor of the node and of its leader, or the node is quarantined; a watch that
 *			may have the revision of the last compaction gets it
 *	no leader	a node without a leader ends its streams in time, except the stale ones; no other node does
 *	stuck		a follower that hears its leader but applies no committed entry ends all its streams in time; restarts,
 *			pauses and changes of leader alone end none in that way
 *	outside		a node that does not use its own state keeps no stream
 *
 * In the end every watcher must reach the present, on the stream that it has, and get the mark that it has asked for.
 */
struct universe;
struct node;

#define WATCH_CLIENT 4000 /* the first of their HTTP workers */
#define WATCH_CLIENTS 2
#define WATCHERS_MAX (NODES_MAX + 2)
#define WATCHER_RANGES_MAX 4

/* As in a kv_watch. */
struct watch_position {
	uint64_t revision;
	uint32_t part;
};

struct sim_watcher {
	uint32_t client;
	struct kv_keys ranges[WATCHER_RANGES_MAX];
	size_t range_count; /* 0: it starts over */
	uint8_t flags;
	enum read_level level;
	struct span progress;
	uint64_t credit_most;
	struct watch_position at;
	struct watch_position event; /* behind its last event */
	bool accepted; /* some node has begun a stream for it */

	/* its stream */
	struct node *node; /* NULL: it has none */
	uint64_t id;
	uint64_t present; /* a stream from now must not begin before this revision */
	bool begun, moved; /* it has had an answer; an event */
	int64_t credit;
	int64_t marks; /* since the last event */
	bool credit_comes;
	uint64_t mark_least; /* the node's revision when it asked for a mark that has not come yet; else 0 */
	uint64_t compacted; /* its node had applied this compaction when it was asked */
	bool outside; /* its node did not use its own state after the last turn */
	struct instant served; /* a read that is under way for it began no earlier */
	struct instant silent_since, unled_since; /* by the node's clock; INSTANT_NEVER: it is not */
	uint64_t applied, term; /* of its node */
	struct instant frozen_since; /* likewise */
};

struct watchers {
	struct random dice;
	struct sim_watcher list[WATCHERS_MAX];
	size_t count;
	uint64_t ids;
	struct watch_backlog {
		size_t bytes;
		struct instant until;
	} backlogs[NODES_MAX][WATCH_CLIENTS];
};

void watchers_start(struct universe *u);
void watchers_on_answer(struct universe *u, struct node *n, const struct ipc_answer *a);
void watchers_on_turn(struct universe *u, struct node *n);
/* The node has dropped all its streams. */
void watchers_on_loss(struct universe *u, const struct node *n);
/* Is it one of their HTTP workers? */
bool watchers_use(uint32_t client);
/* The bytes that wait for such a worker. */
size_t watchers_unsent(const struct node *n, uint32_t client);
bool watchers_are_current(struct universe *u);
/* Returns the lowest revision that a watcher has reached. */
uint64_t watchers_slowest(const struct universe *u);

#endif
