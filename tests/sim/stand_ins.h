#ifndef TESTS_SIM_STAND_INS_H
#define TESTS_SIM_STAND_INS_H

#include "tests/sim/plan.h"
#include "worker/raft/entry.h"

/*
 * A node of holdfastd that asks for the verdict on its repair before it starts (worker/consensus/repair/spare_call.h). It has lost its
 * state or its disk, or a read has failed for a while. Members that dial it hear a damaged hello, and each grant is judged. Without a
 * grant its operator starts it after some time.
 *
 * The seeds 90000 to 99999 have this fault, and a quarter of the fresh ones.
 */
struct node;

struct stand_in {
	struct instant until; /* {0}: it does not wait */
	bool keeps_log, is_granted;
	unsigned greeted[NODES_MAX]; /* the life of each node that has a connection to it; 0: none */
	struct raft_pos base; /* of its log, when it last sent a frame */
};

/* Call it before a start. True: the node waits, and a later start is due. */
bool stand_ins_hold_start(struct node *n);
/* Call it for each frame that a node sends. True: a waiting node has taken it. */
bool stand_ins_take(struct node *from, uint64_t incarnation, struct bytes frame);

#endif
