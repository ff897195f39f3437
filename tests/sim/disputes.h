#ifndef TESTS_SIM_DISPUTES_H
#define TESTS_SIM_DISPUTES_H

#include "common/ipc/ipc.h"
#include "tests/sim/plan.h"

/*
 * The law that no dispute ends without a majority. In another future of a healed universe (what_if.h), so many voters get wrong
 * states that no majority is left. One voter may be down meanwhile. Once the others have the dispute, nodes are killed, lose their
 * power and hand over the leadership, while a client reads and writes at each of them.
 *
 *   lasts   nothing is served until a majority of the voters has one state
 *   wrong   a node that has known of the dispute never serves from a wrong state
 *   ends    all voters serve again when the late voter has made a majority, or the operator has removed enough others
 */
struct universe;
struct node;

#define DISPUTE_CLIENT 901

struct disputes {
	struct random dice;
	uint64_t last_id;
	uint64_t first_judged_id; /* 0: the dispute has not been found yet */
	bool may_end;
	bool has_known[NODES_MAX];
	bool has_served[NODES_MAX]; /* since it may end */
};

/* Call it when all members have committed one state. Does nothing unless the plan has states that go wrong. */
void disputes_try(struct universe *u);
void disputes_on_answer(struct node *n, const struct ipc_answer *a);

#endif
