#ifndef TESTS_SIM_LOSSES_H
#define TESTS_SIM_LOSSES_H

#include "tests/sim/plan.h"
#include "worker/raft/raft.h"

/*
 * The law of liveness. At any step, a minority of each set of voters may be lost for good; a voter that has never started, was wiped
 * or was set back counts as lost. The survivors run again on working disks and wires, with whatever state they have. Each surviving
 * voter must then serve, also after an operator has handed over the leadership and tried to remove a member.
 *
 * There are two excuses: a dispute, and the lack of a voter whose state is trusted and whose log the others' logs continue.
 *
 * Each loss is another future (what_if.h). They come at random times, and more often while voters change or a node is quarantined.
 */
struct universe;
struct node;

#define OPEN_CONFIGS_MAX 32

struct losses {
	struct random dice;
	/* The configurations that some log has had, and that may still be committed. */
	struct open_config {
		uint64_t index;
		struct quorum quorum;
	} open[OPEN_CONFIGS_MAX];
	size_t open_count;
	uint64_t with_log[NODES_MAX]; /* the last incarnation on each machine that had a log */
	uint64_t last_index[NODES_MAX];
	struct instant random_at;
	unsigned aimed_left;
	bool is_aimed; /* the last step has led to a bad moment for a loss */
};

void losses_start(struct universe *u);
/* The turn of a node with a log is over. */
void losses_on_turn(struct node *n, const struct raft *r);
/* Call it after each step of the time with faults. */
void losses_try(struct universe *u);

#endif
