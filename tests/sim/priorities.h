#ifndef TESTS_SIM_PRIORITIES_H
#define TESTS_SIM_PRIORITIES_H

#include "tests/sim/plan.h"
#include "worker/replica/base/options.h"

/*
 * Universes whose nodes have priorities, and their laws:
 *
 * 1. A node claims the leadership only from a leader of a lower priority, and at most once in each delay.
 * 2. A healed cluster comes under a voter of the best priority, with at most one election for each node, and stays there.
 */
struct universe;
struct node;

/* The ten thousand seeds from this one on have priorities, and so has about one other in six. */
#define PRIORITIES_SEED 50000

struct priorities {
	/* By each node's own clock: its start, or its last claim. */
	struct instant calm_since[NODES_MAX];
	unsigned of_life[NODES_MAX];
	struct instant settled_at; /* by then the transfer of the last claim is over, on disks that work */
};

void priorities_draw(struct plan *p);
/* For a life that begins. An old program has the default. */
void priorities_configure(struct node *n, struct replica_options *o);
/* A node sends this frame to that one. */
void priorities_on_frame(struct node *from, const struct node *to, struct bytes frame);
/* After the healing, when the clients have stopped. */
void priorities_settle(struct universe *u);

#endif
