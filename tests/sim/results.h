#ifndef TESTS_SIM_RESULTS_H
#define TESTS_SIM_RESULTS_H

#include "tests/sim/clients.h"
#include "tests/sim/model.h"

/*
 * Compares the nodes with the model. The model gets each entry when the first node applies it.
 *
 *	every entry gives the model's result, revision, feature level and compaction mark, on every node
 *	the first node that applies an entry makes the model's changes of keys and locks, in the same order
 *	a transaction takes effect once, and its client is told that result
 *	a read equals the model, at a revision that is no older than its level and its min_revision allow
 *	no read is answered below a compaction that its node must know, or from before an upgrade or a restore
 *	"future" is never said of a revision that anybody was told of before the read began
 *	"compacted" names a floor above the revision, and no higher than the node's own or that of its leader
 */

/* A state was committed, or came by an image. */
void results_on_state(struct universe *u, const struct node *n, const struct kv_meta *meta);
/* An operation from txns_draw() was answered with this well-formed result. */
void results_on_answer(struct universe *u, const struct ask *a, struct bytes result);
/* Compares the result of a read with the model. Returns the oldest revision that the read needs. */
uint64_t results_check_read(struct universe *u, const struct node *n, struct bytes txn, struct bytes result);
/* The node has refused a read as compacted. May it name this floor? Uses only the level and the beginning of the read. */
void results_check_floor(struct universe *u, const struct node *n, const struct op *o, uint64_t floor);
/* The node has refused a watch with WATCH_AT_COMPACTION the events of this revision. They must not be those that it keeps of its
 * last compaction. `begun` is no later than the read. */
void results_check_refused_events(
    struct universe *u, const struct node *n, struct instant begun, uint64_t revision);

#endif
