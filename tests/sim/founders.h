#ifndef TESTS_SIM_FOUNDERS_H
#define TESTS_SIM_FOUNDERS_H

#include "tests/sim/plan.h"
#include "worker/replica/replica.h"

/*
 * In these universes a cluster is founded in one of the ways below, and grows to all nodes. Then a member loses its disk, and starts
 * with its original command line, or with the one that kubeadm upgrade writes. It may be killed again and again.
 * One client writes and reads at all nodes. The laws:
 *
 *	a node that the old cluster reaches while it listens serves nothing, unless it is a member again
 *	a node with a list of several never serves by itself
 *	a node that has founded a second cluster stops serving when the old one calls, and a restart does not change that
 *	the only survivor of the old cluster stops no new one
 *	with etcd's initial cluster of one, or with [cluster] join, the node returns to its cluster by itself, also after an outage
 */
#define FOUNDERS_CLIENT 8002
/* The ten thousand seeds from this one on are such universes, and so is one in sixteen from 100000 on. */
#define FOUNDERS_SEED 80000

struct universe;
struct node;

enum founding_way {
	FOUNDING_NONE, /* it is another kind of universe */
	FOUNDING_BARE, /* neither [cluster] members nor join */
	FOUNDING_LIST_OF_ONE,
	FOUNDING_LIST,
	FOUNDING_BOOTSTRAP,
	FOUNDING_ETCD_OF_ONE,
	FOUNDING_ETCD,
	FOUNDING_WAYS,
};

struct founders {
	struct random dice;
	struct node *victim; /* NULL: no disk is lost yet */
	bool lists_itself; /* its initial cluster names nobody else, as after kubeadm upgrade */
	/* It may serve by itself what is asked before this time, because the old cluster has not called. */
	struct instant unwarned_until;
	uint64_t served_apart; /* how often it did */
};

bool founders_have_seed(uint64_t seed);
void founders_draw(struct plan *p);
void founders_tell(const struct plan *p, struct buf *out);
/* Runs a universe that has just begun. */
void founders_live(struct universe *u);
void founders_on_answer(struct node *n, const struct ipc_answer *a);
/* Has the node lost its disk, and not returned to its cluster? The laws of that cluster do not bind it then. */
bool founders_is_apart(const struct node *n);

#endif
