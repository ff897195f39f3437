#ifndef TESTS_SIM_JOINS_H
#define TESTS_SIM_JOINS_H

#include "common/ipc/ipc.h"
#include "tests/sim/plan.h"
#include "worker/replica/replica.h"

/*
 * Nodes with [cluster] join. Their replicas decide what to ask (worker/replica/members/join.h), and this file is their HTTP: it takes
 * each request to the replica that was asked, and the answer back. With FAULT_JOIN, requests and answers are lost, limits and access
 * control refuse them, and the node is killed while it joins.
 *
 * A node may still have [cluster] bootstrap although the cluster exists. That is safe only if some member answers (docs/decisions/0012).
 * So one member, its witness, is never silent: whatever is lost there becomes an error. The law is that such a node never may found a
 * cluster. laws.h has the law that no two clusters arise.
 */
#define JOIN_CLIENT 1100

struct universe;
struct node;

struct joiner {
	struct random dice;
	bool joins; /* its command line names the HTTP addresses of all other nodes */
	struct join_client client;
	char *addresses[NODES_MAX];
	const struct node *witness; /* or NULL */
	/* Its last request. The number tells the node, too. */
	uint64_t number;
	bool waits;
	enum join_request request;
	const struct node *asked;
};

/* Gives the node [cluster] join and bootstrap, from its next start on. */
void joins_bootstrap(struct node *n);
/* Gives the first node [cluster] join and bootstrap, if it is to found the cluster alone. */
void joins_start(struct universe *u);
/* Starts a node that is no member again, with [cluster] join. It keeps that option until its disk is wiped. */
void joins_restart(struct node *n);

/* It joins with the id of a member, and has been told so. Until it is added or visits, it refuses clients with ERR_FOREIGN. */
bool joins_is_barred(const struct node *n);

void joins_on_start(struct node *n);
void joins_on_turn(struct node *n);
/* The replica of `n` answers a request of JOIN_CLIENT. */
void joins_on_answer(struct node *n, const struct ipc_answer *a);

#endif
