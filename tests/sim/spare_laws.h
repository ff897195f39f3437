#ifndef TESTS_SIM_SPARE_LAWS_H
#define TESTS_SIM_SPARE_LAWS_H

#include "tests/sim/plan.h"
#include "worker/replica/base/transport.h"

/*
 * In a universe with plan.installed, a node with an emptied disk plays a damaged member first (worker/replica/members/spare.h).
 * Its hello says so, and it asks for no place before a final verdict has reached it. So a leader that gives none keeps the universe
 * from settling. A leader may call it spare only if a majority of voters besides it has been sound since it began to wait.
 */
struct universe;
struct node;

struct spare_laws {
	bool waits[NODES_MAX]; /* for its verdict */
	struct instant damaged_at[NODES_MAX]; /* its first hello as a damaged node, on this disk */
	uint64_t damaged[NODES_MAX]; /* the incarnation that said it */
	struct instant sound_at[NODES_MAX]; /* it last sent a frame while its state was trusted */
};

/* Changes the hello that the node's replica has set. */
void spare_laws_on_hello(struct node *n, struct peer_hello *hello);
/* Fails the universe unless a majority has been sound since `damaged_at`. */
void spare_laws_judge_grant(const struct node *leader, const struct node *damaged);
/* Judges a frame that is about to be sent. False: it is held back. */
bool spare_laws_pass_out(
    const struct node *from, const struct node *to, uint64_t incarnation, struct bytes frame);
/* False: the frame is not for the node's replica. */
bool spare_laws_pass_in(const struct node *n, struct bytes frame);

#endif
