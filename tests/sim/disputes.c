#include "tests/sim/disputes.h"

#include "tests/common/kv_steps.h"
#include "tests/sim/universe.h"
#include "tests/sim/what_if.h"
#include "worker/replica/base/context.h"

#define UPSETS 4
/* A leader waits ten election timeouts for a voter that is down. */
#define PATIENCE span_times(PLAN_RECOVERY, 3)

static const struct event_kind ask_kind;

static struct random *dice(struct universe *u)
{
	return &u->disputes.dice;
}

static struct node *any_node(struct universe *u)
{
	return &u->nodes[random_below(dice(u), (uint64_t)u->plan.nodes)];
}

/* ---- the client ---- */

/* Its writes change no key, so states that differ stay different. */
static void ask_node(struct node *n)
{
	struct disputes *d = &n->universe->disputes;
	const bool writes = d->first_judged_id == 0 || dice_chance(&d->dice, 300000);
	struct buf steps = { 0 }, txn = { 0 };

	(writes ? kv_delete_step : kv_get_step)(&steps, bytes_text("dispute"));
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	replica_request(n->replica, DISPUTE_CLIENT,
	    &(struct ipc_request){ .id = ++d->last_id,
		.kind = writes ? REQUEST_WRITE : REQUEST_READ,
		.level = LEVEL_LINEARIZABLE,
		.time_ms = (uint32_t)span_to_ms(n->universe->plan.request),
		.operation = buf_bytes(&txn) },
	    node_now(n));
	buf_free(&steps);
	buf_free(&txn);
	node_touch(n);
}

static void on_ask(struct universe *u, const struct event *e)
{
	struct node *n = any_node(u);

	(void)e;
	if (node_up(n))
		ask_node(n);
	universe_add(u, dice_span(dice(u), span_ms(1), span_ms(100)), &ask_kind, NOBODY, 0, 0, NULL);
}

static const struct event_kind ask_kind = { "ask in a dispute", on_ask };

void disputes_on_answer(struct node *n, const struct ipc_answer *a)
{
	struct universe *u = n->universe;
	struct disputes *d = &u->disputes;

	if (a->error != ERR_OK || d->first_judged_id == 0 || a->id < d->first_judged_id)
		return;
	if (!d->may_end)
		universe_fail(u, "lasts: n%d serves, and no majority has one state", n->number + 1);
	if (d->has_known[n->number] && node_misleads(n) && !node_relays(n))
		universe_fail(u, "wrong: n%d serves from its wrong state after a dispute", n->number + 1);
	d->has_served[n->number] = true;
}

/* ---- the story ---- */

static void let_pass(struct universe *u, struct span time)
{
	const struct instant until = instant_add(u->now, time);

	while (!instant_passed(until, u->now))
		universe_step(u);
}

static void await(struct universe *u, bool (*done)(const struct universe *), const char *otherwise)
{
	const struct instant limit = instant_add(u->now, PATIENCE);

	while (!done(u)) {
		if (instant_passed(limit, u->now))
			universe_fail(u, "%s", otherwise);
		universe_step(u);
	}
}

static bool all_know(const struct universe *u)
{
	for (const struct node *n = u->nodes; n < u->nodes + u->plan.nodes; n++)
		if (!n->is_gone && (!node_up(n) || n->replica->disputed == 0))
			return false;
	return true;
}

static bool is_changed(const struct universe *u)
{
	return !u->churn.busy;
}

static bool all_serve(const struct universe *u)
{
	for (const struct node *n = u->nodes; n < u->nodes + u->plan.nodes; n++)
		if (laws_member(u, n) && (!u->disputes.has_served[n->number] || n->rotten))
			return false;
	return true;
}

/* The first `sound` nodes keep their state. Each of the others loses another number of keys. False: there are too few keys. */
static bool spoil_states(struct universe *u, int sound)
{
	for (struct node *n = u->nodes; n < u->nodes + u->plan.nodes; n++) {
		node_crash(n, false);
		for (int i = sound; i <= n->number; i++)
			if (!(n->rotten = sim_tables_rot(&n->tables, false)))
				return false;
		node_restart_later(n, dice_span_skewed(dice(u), span_ms(1), span_ms(100)));
	}
	return true;
}

static void upset(struct universe *u)
{
	const uint64_t kind = random_below(dice(u), 3);
	const struct node *one = any_node(u);

	if (kind == 0)
		strike_transfer(u);
	for (struct node *n = u->nodes; n < u->nodes + u->plan.nodes; n++) {
		if (kind == 0 || (kind == 1 && n != one) || !node_up(n))
			continue;
		node_crash(n, dice_chance(dice(u), 500000));
		node_restart_later(n, dice_span_skewed(dice(u), span_ms(1), span_ms(3000)));
	}
	let_pass(u, dice_span_skewed(dice(u), span_ms(100), span_times(u->plan.election, 8)));
}

static void remove_until_majority(struct universe *u, int sound)
{
	for (int voters = u->plan.nodes; voters >= 2 * sound; voters--) {
		u->disputes.may_end = voters == 2 * sound;
		for (int tries = 0; laws_member(u, &u->nodes[voters - 1]); tries++) {
			if (tries == 3)
				universe_fail(u, "ends: n%d cannot be removed in a dispute", voters);
			churn_remove(u, &u->nodes[voters - 1]);
			await(u, is_changed, "ends: a removal is not answered");
		}
	}
}

static void live_through_dispute(struct universe *u)
{
	struct disputes *d = &u->disputes;
	struct node *late = dice_chance(dice(u), 600000) ? any_node(u) : NULL;
	const int half = u->plan.nodes / 2;
	const bool is_ended_by_late = late != NULL && late->number <= half && dice_chance(dice(u), 700000);
	const int sound = is_ended_by_late ? half + 1 : (int)dice_between(dice(u), 1, (uint64_t)half);

	if (!spoil_states(u, sound))
		return;
	if (late != NULL)
		late->is_gone = true;
	on_ask(u, NULL);
	await(u, all_know, "states differ, and not all voters have a dispute");
	let_pass(u, span_ms(1000));
	d->first_judged_id = d->last_id + 1;
	for (int i = 0; i < u->plan.nodes; i++)
		d->has_known[i] = !u->nodes[i].is_gone;
	for (int i = 0; i < UPSETS; i++) {
		upset(u);
		if (late != NULL && i == UPSETS / 2) {
			d->may_end = is_ended_by_late;
			late->is_gone = false;
			node_restart_later(late, span_ms(1));
		}
	}
	if (!is_ended_by_late)
		remove_until_majority(u, sound);
	await(u, all_serve, "ends: a majority has one state, and not all voters serve from it");
	u->deeds.cases[is_ended_by_late ? CASE_DISPUTE_OUTVOTED : CASE_DISPUTE_REMOVAL]++;
}

void disputes_try(struct universe *u)
{
	if (!u->plan.faults[FAULT_ROT] || u->sabotage != SABOTAGE_NONE)
		return;
	/* A copy is no witness, so the sound voters would be no majority. */
	for (int i = 0; i < u->plan.nodes; i++)
		if (sim_tables_copied(&u->nodes[i].tables))
			return;
	u->disputes.dice.state = u->plan.seed ^ 0x64697370757465;
	what_if(u, "no majority has the same state", live_through_dispute);
}
