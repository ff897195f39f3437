#ifndef TESTS_SIM_TXNS_H
#define TESTS_SIM_TXNS_H

#include "common/random.h"
#include "tests/sim/history.h"

/*
 * Random transactions. They write a few keys of their own, which sort after all others. Those that only read also look
 * at the other clients' keys, mostly as of some revision: recent, old, near a floor, or not made yet.
 */
#define TXNS_PREFIX "x"

/* Fills in the operation that will get the next number. */
void txns_draw(struct universe *u, struct op *o);
/* Draws one of their keys, in static memory. */
struct bytes txns_key(struct random *dice);
/* Draws a revision as their reads do. */
uint64_t txns_revision(struct universe *u, struct random *dice);
/* Finds the number of the operation in an encoded write. False: it was not drawn here. */
bool txns_number(struct bytes txn, uint32_t *number);

#endif
