#ifndef TESTS_SIM_CHURN_H
#define TESTS_SIM_CHURN_H

#include "common/ipc/ipc.h"
#include "common/ipc/member.h"
#include "tests/sim/plan.h"

/*
 * Members come and go, one change at a time: whoever looks after the cluster asks any of its nodes to add or to remove
 * one, again and again until it is done or given up. Nodes that were removed get an empty disk before they are added
 * again; the disk of a member is lost, and its node added again in its own place. A change that is answered OK is there.
 * Some nodes ask by themselves (joins.h). So does a node that takes the id of a member for its own.
 * That one is never added; it passes on what clients ask of it.
 */
struct universe;
struct node;

#define CHURN_CLIENT 1000

struct churn {
	struct random dice;
	bool busy; /* a change is wanted */
	bool has_wanted; /* one was, at any time */
	bool clone; /* of a node with the id of a member */
	bool by_itself; /* its node asks for it */
	bool lost; /* of a node whose disk is lost: never given up */
	enum member_kind kind;
	int subject;
	uint64_t member_id; /* that the installer reserves for it */
	enum member_kind step; /* of the installer's last request */
	int tries;
	uint64_t request; /* the last one made */
	bool waits; /* for its answer */
	int asked;
	unsigned life;
	struct instant due; /* by the clock of who was asked */
	struct instant given_up_at; /* {0}: no change was */
};

void churn_start(struct universe *u);
/* Has the node added as a voter. No other change may be wanted. */
void churn_add(struct universe *u, struct node *n);
/* This member says that its disk was set back: it gets an empty one, and is added again. */
void churn_set_back_noticed(struct universe *u, struct node *n);
/* Asks for the removal of this member, until that is done or given up. No other change may be wanted. */
void churn_remove(struct universe *u, struct node *n);
void churn_on_answer(struct universe *u, struct node *n, const struct ipc_answer *a);
/* Nothing is wanted any more; a leader has said the last word on who is a member, nobody is left half-way, and whoever is
 * out knows it. */
bool churn_settled(struct universe *u);
/* The same after the time with faults, and no change that was given up can still be made. */
bool churn_ended(struct universe *u);

#endif
