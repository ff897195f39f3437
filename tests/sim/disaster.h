#ifndef TESTS_SIM_DISASTER_H
#define TESTS_SIM_DISASTER_H

#include "tests/sim/chronicle.h"
#include "tests/sim/plan.h"
#include "worker/backup/chain/inventory.h"

/*
 * The universes from DISASTER_SEED on are small, and all their faults are aimed at the continuous backup. One client writes in bursts.
 * Times of day jump both ways, files vanish or are cut, nodes stop cleanly, and the primary is restored or set back while a standby
 * follows. There is one law:
 *
 *	a restore, a `revert --from`, a verification, a promotion, doctor and the metrics each say the truth or refuse,
 *	and none refuses without a cause
 *
 * The truth is the chronicle's. The files that judge it say what exactly they demand, and where nobody can know the truth.
 *
 * The shipper, the restore, the verification, the standby and doctor are the product's own. `build/tests/sim --seed 30000 --universes
 * 2000` fails if one of the disasters' cases never occurs.
 */
#define DISASTER_CLIENT 8001

struct ipc_answer;
struct node;
struct table;

/* What the laws remember of one process of a node. */
struct witness {
	unsigned life;
	uint64_t
	    owed; /* a revision that the node has applied, and that was never shipped; 0: there is none */
	struct instant owed_since;
	uint64_t shown; /* its metric of the newest point */
	struct instant shown_since;
	bool saw_history; /* it showed a point when the history was lost */
	struct instant began_at; /* its backup worker */
	bool began_ahead; /* its clock at that time */
	/* A clean stop: */
	bool stops, has_warned;
	uint64_t applied; /* the revision at its beginning */
	struct instant stop_limit;
};

struct disaster {
	struct random dice;
	struct chronicle chronicle;
	struct target *target; /* a handle that never fails */
	struct witness witnesses[NODES_MAX];
	int nodes; /* the first ones are the primary; 0: it is dead for good */

	bool writes;
	uint64_t requests, acked; /* the highest revision */

	bool has_jumped, has_harmed_files; /* ever */
	struct instant outage_since; /* of the target, for all nodes; else INSTANT_NEVER */
	struct instant disturbed_at; /* the last fault but a clock's, or its end */
	uint64_t copied_index; /* of the copies of all disks; 0: there are none */
	uint64_t gaps_before_loss;
	struct held_history lost; /* just before its loss */
	bool owes_gap; /* a node that knew a lost history has begun it again */
	struct sim_standby *standby;
};

void disaster_draw(struct plan *p);
/* Runs a universe that has just begun. */
void disaster_live(struct universe *u);
/* Runs at least one event. */
void disaster_live_for(struct universe *u, struct span length);
void disaster_fini(struct universe *u);
void disaster_on_answer(struct node *n, const struct ipc_answer *a);
/* The time of day of a clock that is right. */
uint64_t disaster_true_ms(const struct universe *u, struct instant when);
/* Returns the history into which the last file was written, or zeros. */
struct backup_history disaster_newest_history(const struct universe *u);
/* Returns that of a random file, or zeros. */
struct backup_history disaster_any_history(struct universe *u);

/* ---- disaster_faults.c ---- */

void disaster_faults_start(struct universe *u);
void disaster_faults_heal(struct universe *u);
/* Are all nodes of the primary at work, and do they reach each other and the target? */
bool disaster_is_sound(const struct universe *u);
/* Stops all nodes cleanly, in a random order. */
void disaster_stop_all(struct universe *u);
void disaster_reload(struct node *n);

/* ---- disaster_restores.c ---- */

/* The table has the state of that era at this index. */
void disaster_check_state(
    struct universe *u, const struct era *era, struct table *t, uint64_t index, const char *whose);
/* Restores a history to a random goal, or verifies it. */
void disaster_read_target(struct universe *u);
/* After the faults. Returns whether the newest history must be usable. */
bool disaster_read_calm_target(struct universe *u);

/* ---- disaster_reports.c ---- */

struct witness *disaster_witness(const struct node *n);
/* Call it each second. */
void disaster_check_reports(struct universe *u);
void disaster_check_calm_reports(struct universe *u);
void disaster_on_worker_start(const struct node *n);
void disaster_on_file(const char *name, bool is_written);
void disaster_on_history_lost(struct universe *u, const struct held_history *lost);
void disaster_on_warning(struct universe *u, const char *text);
/* The backup worker of a node that stops has ended. */
void disaster_check_stop(struct node *n);

/* ---- disaster_standby.c ---- */

void disaster_standby_start(struct universe *u);
void disaster_standby_fini(struct universe *u);
/* Call it each second. */
void disaster_check_lag(struct universe *u);
/* From now on it follows the newest history. */
void disaster_standby_heal(struct universe *u);
/* Asks for a promotion, waits for the verdict, and stops the standby. With `is_due` it must succeed. */
void disaster_standby_promote(struct universe *u, bool is_due);

#endif
