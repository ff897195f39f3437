#ifndef TESTS_SIM_SQUEEZE_H
#define TESTS_SIM_SQUEEZE_H

#include "tests/sim/dice.h"

/*
 * The option [state] quota. In a third of the universes the nodes have different ones, all out of reach. Their use still follows the
 * writes, deletes and expiry of all clients. In half of those an operator now and then *squeezes* the option to about the present use,
 * so that writes are refused and the alarm NOSPACE comes and goes. A squeeze is short, because other laws need writes.
 */
struct universe;
struct node;

struct squeeze {
	struct random dice;
	uint64_t limit; /* 0: there is no squeeze now */
};

void squeeze_start(struct universe *u);
/* The option that this node has now. */
uint64_t squeeze_option_of(const struct universe *u, const struct node *n);

#endif
