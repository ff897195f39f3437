#include "tests/sim/universe.h"
#include "worker/replica/base/formation_state.h"

/* The longest pause between two dials of a real node (worker/peer/outbound.c). */
#define REDIAL_MOST span_ms(1200)
/* In this time a leader has called, and its call is on the disk. */
#define CALL_MOST span_ms(3000)

static const struct event_kind request_kind;

bool founders_is_apart(const struct node *n)
{
	return n == n->universe->founders.victim && n->transport.cluster != n->universe->laws.cluster;
}

/* ---- the client ---- */

/* A request's id is the time at which it was asked. */
static void ask_node(struct node *n, enum request_kind kind)
{
	struct universe *u = n->universe;
	struct buf steps = { 0 }, txn = { 0 };

	if (kind == REQUEST_WRITE)
		kv_put_step(&steps, bytes_text("key"), bytes_text("value"), bytes_text(""));
	else
		kv_get_step(&steps, bytes_text("key"));
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	u->deeds.asked++;
	u->story.speaker = n->number;
	replica_request(n->replica, FOUNDERS_CLIENT,
	    &(struct ipc_request){ .id = ((uint64_t)u->now.ns * 2) + (kind == REQUEST_WRITE),
		.kind = (uint8_t)kind,
		.level = LEVEL_LINEARIZABLE,
		.time_ms = 2500,
		.operation = buf_bytes(&txn) },
	    node_now(n));
	node_touch(n);
	buf_free(&steps);
	buf_free(&txn);
}

static void on_founders_request(struct universe *u, const struct event *e)
{
	struct founders *f = &u->founders;
	struct node *n = &u->nodes[random_below(&f->dice, (uint64_t)u->plan.nodes)];

	(void)e;
	if (f->victim != NULL && dice_chance(&f->dice, 500000))
		n = f->victim;
	if (node_serves(n))
		ask_node(n, dice_chance(&f->dice, 500000) ? REQUEST_WRITE : REQUEST_READ);
	universe_add(u, dice_span(&f->dice, span_ms(1), span_ms(200)), &request_kind, NOBODY, 0, 0, NULL);
}

static const struct event_kind request_kind = { "request", on_founders_request };

void founders_on_answer(struct node *n, const struct ipc_answer *a)
{
	struct universe *u = n->universe;
	const bool is_write = a->id % 2 == 1;

	if (a->error != ERR_OK)
		return;
	u->deeds.acked += is_write;
	u->deeds.reads += !is_write;
	if (!founders_is_apart(n) || replica_view(n->replica).visits)
		return;
	if ((int64_t)(a->id / 2) >= u->founders.unwarned_until.ns)
		universe_fail(u, "n%d has lost its disk, and %s beside its running cluster", n->number + 1,
		    is_write ? "takes a write in a second cluster" : "answers a read from emptiness");
	u->founders.served_apart += is_write;
}

/* ---- the course of a universe ---- */

static void pass_time(struct universe *u, struct span length)
{
	const struct instant end = instant_add(u->now, length);

	while (!instant_passed(end, u->now))
		universe_step(u);
}

static void pass_until(struct universe *u, bool (*is_done)(struct universe *), const char *otherwise)
{
	const struct instant limit = instant_add(u->now, span_times(PLAN_RECOVERY, 2));

	while (!is_done(u)) {
		if (instant_passed(limit, u->now))
			universe_fail(u, "%s", otherwise);
		universe_step(u);
	}
}

static bool has_taken_write(struct universe *u)
{
	return u->deeds.acked > 0 && u->deeds.reads > 0;
}

static bool is_victim_back(struct universe *u)
{
	return laws_member(u, u->founders.victim) && churn_settled(u);
}

static bool has_victim_served(struct universe *u)
{
	return u->founders.served_apart > 0;
}

static void grow_cluster(struct universe *u)
{
	pass_until(u, has_taken_write, "the new cluster does not serve");
	for (int i = u->plan.members; i < u->plan.nodes; i++) {
		churn_add(u, &u->nodes[i]);
		pass_until(u, churn_settled, "the cluster does not grow");
	}
	pass_until(u, churn_settled, "some founder is no voter");
	pass_time(u, dice_span(&u->founders.dice, span_ms(1000), span_ms(3000)));
}

static void cut_victim_off(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++) {
		net_cut(u, i, u->founders.victim->number);
		net_cut(u, u->founders.victim->number, i);
	}
}

/* Without a list or an initial cluster, the command lines of all nodes are alike. */
static void lose_disk(struct universe *u)
{
	struct founders *f = &u->founders;
	const int candidates =
	    u->plan.founding == FOUNDING_BARE || f->lists_itself ? u->plan.nodes : u->plan.members;
	struct node *n = &u->nodes[random_below(&f->dice, (uint64_t)candidates)];

	node_wipe(n);
	n->wiped = false;
	n->unlisted = u->plan.founding == FOUNDING_BARE;
	if (u->plan.founding == FOUNDING_BOOTSTRAP)
		joins_bootstrap(n);
	f->victim = n;
	pass_time(u, dice_span_skewed(&f->dice, span_ms(5), span_ms(3000)));
}

static void restart_victim(struct universe *u)
{
	node_crash(u->founders.victim, dice_chance(&u->founders.dice, 500000));
	node_restart_later(u->founders.victim, span_ms(1));
}

static bool can_found_alone(const struct universe *u)
{
	return u->plan.members == 1 || u->founders.lists_itself;
}

static bool returns_by_itself(const struct universe *u)
{
	return (u->plan.installed && can_found_alone(u)) || u->plan.founding == FOUNDING_BOOTSTRAP;
}

/* The simulated network dials more often than a real one, so the wires are cut for a while. Addresses of [cluster] join answer at once. */
static void call_in_time(struct universe *u)
{
	struct founders *f = &u->founders;

	if (u->plan.founding != FOUNDING_BOOTSTRAP)
		cut_victim_off(u);
	node_start(f->victim);
	pass_time(u, dice_span(&f->dice, span_ms(1), (struct span){ REDIAL_MOST.ns - span_ms(300).ns }));
	net_heal(u);
	pass_time(u, dice_span_skewed(&f->dice, span_ms(10), span_ms(3000)));
	if (node_up(f->victim) && dice_chance(&f->dice, 300000))
		restart_victim(u);
	pass_time(u, span_ms(6000));
	if (returns_by_itself(u))
		pass_until(u, is_victim_back, "the node that lost its disk does not return to its cluster");
}

static bool has_victim_looked(struct universe *u)
{
	const struct node *n = u->founders.victim;

	return node_up(n) && formation_state(n->replica) != FORMATION_JOINING;
}

/* All nodes are down. The victim starts first, then one member that cannot lead, and much later the rest. */
static void call_after_outage(struct universe *u)
{
	struct node *victim = u->founders.victim;

	for (struct node *n = u->nodes; n < u->nodes + u->plan.nodes; n++)
		if (n != victim)
			node_crash(n, false);
	node_start(victim);
	pass_until(u, has_victim_looked, "a node with bootstrap waits for nodes that are down");
	for (int i = 1; i < u->plan.nodes; i++)
		node_restart_later(
		    &u->nodes[(victim->number + i) % u->plan.nodes], span_ms(i == 1 ? 1 : 5000));
	pass_time(u, span_ms(6000));
	pass_until(u, is_victim_back, "the node that lost its disk does not return after an outage");
}

static void found_second_cluster(struct universe *u)
{
	struct founders *f = &u->founders;

	cut_victim_off(u);
	if (can_found_alone(u))
		f->unwarned_until = INSTANT_NEVER;
	node_start(f->victim);
	if (can_found_alone(u))
		pass_until(u, has_victim_served, "a node that nobody calls founds no cluster");
	pass_time(u, dice_span_skewed(&f->dice, span_ms(10), span_ms(5000)));
	if (node_up(f->victim) && dice_chance(&f->dice, 500000))
		restart_victim(u);
}

static void call_late(struct universe *u)
{
	struct founders *f = &u->founders;

	found_second_cluster(u);
	pass_time(u, span_times(u->plan.election, 4));
	net_heal(u);
	f->unwarned_until = instant_least(f->unwarned_until, instant_add(u->now, CALL_MOST));
	pass_time(u, span_times(CALL_MOST, 2));
	cut_victim_off(u);
	if (node_up(f->victim))
		restart_victim(u);
	pass_time(u, span_ms(5000));
}

/* The survivor may have been the leader. */
static void call_as_survivor(struct universe *u)
{
	struct founders *f = &u->founders;
	const int survivor =
	    (f->victim->number + (int)dice_between(&f->dice, 1, (uint64_t)u->plan.nodes - 1)) % u->plan.nodes;

	found_second_cluster(u);
	for (int i = 0; i < u->plan.nodes; i++)
		if (i != survivor && i != f->victim->number)
			node_crash(&u->nodes[i], false);
	pass_time(u, span_times(u->plan.election, 2));
	net_heal(u);
	pass_time(u, span_times(CALL_MOST, 2));
	f->served_apart = 0;
	pass_until(u, has_victim_served, "a forgotten member has stopped a new cluster");
}

void founders_live(struct universe *u)
{
	struct founders *f = &u->founders;
	uint64_t course;

	f->dice = dice_fork(&u->dice);
	course = random_below(&f->dice, 5);
	churn_start(u);
	joins_start(u);
	if (u->plan.founding == FOUNDING_BOOTSTRAP)
		joins_bootstrap(&u->nodes[0]);
	universe_add(u, span_ms(1), &request_kind, NOBODY, 0, 0, NULL);
	grow_cluster(u);
	f->lists_itself = u->plan.installed && dice_chance(&f->dice, 500000);
	lose_disk(u);
	if (returns_by_itself(u) && dice_chance(&f->dice, 300000))
		call_after_outage(u);
	else if (course == 0 && can_found_alone(u))
		call_as_survivor(u);
	else if (course <= 2)
		call_late(u);
	else
		call_in_time(u);
}
