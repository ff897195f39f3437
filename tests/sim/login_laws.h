#ifndef TESTS_SIM_LOGIN_LAWS_H
#define TESTS_SIM_LOGIN_LAWS_H

#include "common/random.h"
#include "tests/sim/plan.h"
#include "worker/raft/config.h"
#include "worker/replica/replica.h"

/*
 * The keys of logins (docs/decisions/0082). Nodes have them only where connections lose no single frames: in half of those
 * universes, and in all with FAULT_REVOKE. Now and then a node starts with another key file. With one, it stores its keys.
 *
 *	a member that has applied a removal that ends logins signs with no key that the removed node has ever held
 *	a member signs with no key that was made in an epoch before that of its state
 *	in the end all members have the same keys
 */
struct universe;
struct node;

struct login_laws {
	struct random dice;
	uint64_t sources[NODES_MAX];
	struct buf keys; /* an array of struct known_key, by the number in their secrets */
	struct buf removals; /* an array of struct known_removal */
	struct raft_config members; /* the last committed ones that were seen; without data */
};

void login_laws_fini(struct login_laws *l);
/* The node is about to start. */
void login_laws_configure(struct node *n, struct replica_options *o, struct replica_env *env);
void login_laws_on_turn(struct node *n);
bool login_laws_are_met(struct universe *u);

#endif
