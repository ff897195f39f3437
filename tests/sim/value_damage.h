#ifndef TESTS_SIM_VALUE_DAMAGE_H
#define TESTS_SIM_VALUE_DAMAGE_H

#include "common/random.h"

/*
 * A byte in a node's value files that is wrong or cannot be read, one at a time. The laws of results say that it is never served. In addition:
 *
 *	no scrub passes over it, as long as its file has live values
 *	it stops a node only if it lies in a present value, and then as damage, which a repair follows
 *
 * Some seeds scrub in small steps, and their disks lose records without an error. A scrub must find those, and nothing else.
 */
struct node;

struct value_damage {
	uint64_t state, file, offset; /* `state` is 0 if there is none */
	unsigned due_life; /* in this life, the scrub that is next to end must have read it; 0: none must */
};

/* False: the node has such a byte already, or no value file. */
bool value_damage_place(struct node *n, struct random *dice);
/* The node has stopped. If it has read the byte in a present value, its operator restores the file, and this returns true. */
bool value_damage_mend(struct node *n);
/* Has the node read the byte in a file that the revisions below this floor need? */
bool value_damage_explains_floor(const struct node *n, uint64_t floor);
/* The faults are over. */
void value_damage_heal(struct node *n);

#endif
