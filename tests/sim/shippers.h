#ifndef TESTS_SIM_SHIPPERS_H
#define TESTS_SIM_SHIPPERS_H

#include "common/random.h"
#include "tests/common/mem_target.h"
#include "worker/backup/shipper.h"

/*
 * In some universes each node has a real shipper, and all share a target in memory. Calls of the target fail, lose their answers, and
 * hang. It has outages, for one node or for all, and shippers are killed. The laws (shipping_laws.c):
 *
 *	there is one history
 *	the newest point that can be restored never falls, and no shipper reports a newer one
 *	there is no gap that no shipper has reported
 *	a restore to any revision or time gives the state that the cluster had there, or says that the target lacks it
 *	when the faults are over, the target reaches the present, and one node ships
 */
#define SHIPPER_CLIENT 8000

struct node;
struct universe;

struct shippers {
	struct random dice;
	struct shipper_options options;
	struct mem_files files;
	uint64_t errors; /* in a million calls */
	uint64_t out; /* bit n: node n has an outage */
	bool hangs; /* then; else its calls fail */
	uint64_t lives;
	uint64_t newest, gaps; /* as reported or seen so far */
	unsigned
	    first_bases; /* that were begun without a known point. Two such have no deltas between them */
};

void shippers_start(struct universe *u);
void shippers_heal(struct universe *u);
bool shippers_are_current(struct universe *u);

void shippers_on_start(struct node *n);
void shippers_on_crash(struct node *n);
void shippers_on_answer(struct node *n, const struct ipc_answer *a);

/* Ends the node's backup worker, and nothing else of it. */
void shippers_end_worker(struct node *n);
/* These two need a node with a backup worker. */
struct shipper *shippers_shipper_of(const struct node *n);
const struct metrics *shippers_metrics_of(const struct node *n);

void shipping_laws_check_names(struct universe *u);
/* To a random point, or to the newest. */
void shipping_laws_restore(struct universe *u, bool newest);

#endif
