#ifndef TESTS_SIM_FLOOD_H
#define TESTS_SIM_FLOOD_H

#include "common/ipc/ipc.h"
#include "tests/sim/dice.h"

/*
 * In some universes a *greedy* client now and then sends a burst of writes to a node, at which a *modest* client makes one write at
 * a time. Both delete a key that never exists. The laws (docs/decisions/0068):
 *
 *   bounded   the greedy client gets no more writes into the pipeline than its limit allows, while the modest one is active
 *   served    only a few of its writes enter the pipeline while a write of the modest client waits for its turn
 *   answered  each write gets one answer
 */
struct node;

#define FLOOD_CLIENT 900
#define FLOOD_WRITES_MAX 240

/* At one life of one node. */
struct flood {
	struct random dice;
	uint64_t first_id, count; /* of the last burst */
	enum { FLOOD_SENT, FLOOD_ENTERED, FLOOD_ANSWERED } writes[FLOOD_WRITES_MAX];
	size_t unanswered;
	uint64_t last_id;
	uint64_t modest_id; /* its write; 0: none is unanswered */
	struct instant modest_at; /* by the node's clock, when it last had a write there */
	uint64_t overtaken; /* by so many writes, while it has waited */
	uint64_t waiting_term; /* in which it waited at the end of the last turn; 0: it did not */
	uint64_t limit_us; /* of the pipeline, likewise */
};

void flood_on_start(struct node *n);
void flood_on_turn(struct node *n);
void flood_on_answer(struct node *n, const struct ipc_answer *a);

#endif
