#ifndef TESTS_SIM_LATE_ANSWERS_H
#define TESTS_SIM_LATE_ANSWERS_H

#include "tests/sim/plan.h"

/*
 * Restarts so quick that answers to the former run are still under way. A node is killed just before an answer reaches it, and is
 * back within an election timeout. The answer arrives in its next run, as it does when its sender has held the question. It comes at the worst
 * moment if there is one: when that run has just asked something under the same number.
 *
 * Refusals within one term are rare. So the nemesis also restarts a follower, and then lets a transfer of leadership fail.
 */
struct universe;
struct node;

struct late_answer {
	struct blob *frame; /* NULL: none is under way */
	int from;
	uint64_t sender; /* the incarnation there */
	uint64_t number; /* of its question */
};

struct late_answers {
	struct random dice;
	struct late_answer to[NODES_MAX];
	struct instant ready; /* no node is killed before */
	unsigned left;
	bool loses_handover; /* the next request to take over the leadership */
};

void late_answers_start(struct universe *u);
void late_answers_fini(struct universe *u);
bool strike_quick_restart(struct universe *u);
/* A frame arrives at `n`. True: it was taken away, and the node may be down. */
bool late_answers_take(struct node *n, int from, struct blob *frame);
/* A frame leaves `n`. */
void late_answers_on_frame(struct node *n, struct bytes frame);

#endif
