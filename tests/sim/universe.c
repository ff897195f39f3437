#include <inttypes.h>
#include <string.h>

#include "common/crc.h"
#include "tests/sim/access_laws.h"
#include "tests/sim/collector_laws.h"
#include "tests/sim/purge_laws.h"
#include "tests/sim/etcd_clients.h"
#include "tests/sim/etcd_watchers.h"
#include "tests/sim/hoarders.h"
#include "tests/sim/restore.h"
#include "tests/sim/universe.h"

#define SECOND span_ms(1000)

static const struct event_kind watch_kind;

/* Instead of common/os/random_secret.c: secrets of a universe come from its seed. */
uint64_t random_secret(void)
{
	struct random r = { universe_running->secrets };
	uint64_t v = random_next(&r);

	universe_running->secrets = r.state;
	return v;
}

void random_secret_bytes(void *to, size_t size)
{
	for (size_t i = 0; i < size; i++)
		((uint8_t *)to)[i] = (uint8_t)random_secret();
}

void universe_add(struct universe *u, struct span delay, const struct event_kind *kind, int node, uint64_t a,
    uint64_t b, struct blob *data)
{
	struct event e = { instant_add(u->now, delay), 0, kind, node, 0, a, b, data };

	if (node != NOBODY)
		e.life = u->nodes[node].life;
	events_add(&u->events, e);
}

/* ---- events ---- */

static uint64_t mix(uint64_t trace, uint64_t v)
{
	trace = (trace ^ v) * 0x9e3779b97f4a7c15u;
	return trace ^ trace >> 29;
}

static void trace_event(struct universe *u, const struct event *e)
{
	uint64_t t = u->deeds.trace;

	t = mix(t, (uint64_t)e->time.ns);
	t = mix(t, crc32c(0, bytes_text(e->kind->name)));
	t = mix(t, (uint64_t)(e->node + 1) << 32 | e->life);
	t = mix(mix(t, e->a), e->b);
	if (e->data != NULL)
		t = mix(t, crc32c(0, blob_bytes(e->data)));
	u->deeds.trace = t;
}

/* When a stopped one sees what came meanwhile: what came on one way (e->a names it) in its order, else in any. */
static struct instant after_pause(const struct node *n, const struct event *e)
{
	struct random r = { (uint64_t)n->paused_until.ns ^ e->a * 0x9e3779b97f4a7c15u };

	random_next(&r);
	return instant_add(n->paused_until, dice_span(&r, span_us(1), span_us(100)));
}

/* A life that is over gets nothing, a stopped one gets it later. */
static bool reaches(struct universe *u, struct event *e)
{
	const struct node *n;

	if (e->node == NOBODY)
		return true;
	n = &u->nodes[e->node];
	if (n->life != e->life || !node_up(n))
		return false;
	if (n->paused_until.ns <= u->now.ns)
		return true;
	e->time = after_pause(n, e);
	events_add(&u->events, *e);
	e->data = NULL;
	return false;
}

void universe_step(struct universe *u)
{
	struct event e;

	if (!events_next(&u->events, &e))
		universe_fail(u, "nothing will ever happen again");
	u->now = e.time;
	if (reaches(u, &e)) {
		u->deeds.events++;
		trace_event(u, &e);
		u->story.speaker = e.node;
		e.kind->run(u, &e);
	}
	blob_unref(e.data);
}

/* Looks after the patience of the clients once a second. */
static void on_watch(struct universe *u, const struct event *e)
{
	(void)e;
	clients_check_waiting(u);
	universe_add(u, SECOND, &watch_kind, NOBODY, 0, 0, NULL);
}

static const struct event_kind watch_kind = { "watch", on_watch };

/* ---- the end ---- */

#define CATCH_UP_REVISIONS_LEAST 100 /* in PLAN_RECOVERY, unless the network is too slow for that */

static bool all_equal(struct universe *u)
{
	bool first = true;
	uint64_t applied = 0;

	for (int i = 0; i < u->plan.nodes; i++) {
		struct replica_view v;

		if (!laws_member(u, &u->nodes[i]))
			continue;
		if (!node_up(&u->nodes[i]))
			return false;
		v = replica_view(u->nodes[i].replica);
		if (first)
			applied = v.applied;
		first = false;
		if (v.applied != applied || v.commit != applied || v.last != applied)
			return false;
	}
	u->equal_index = applied;
	return true;
}

/* Each commits at its own time, and the cluster may add entries by itself meanwhile. */
static bool all_committed(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++)
		if (laws_member(u, &u->nodes[i]) && u->nodes[i].applied < u->equal_index)
			return false;
	return true;
}

static void fail_to_recover(struct universe *u, const char *what)
{
	universe_fail(
	    u, "%d seconds after everything was healed %s", (int)(span_to_ms(PLAN_RECOVERY) / 1000), what);
}

static void run_until(struct universe *u, bool (*done)(struct universe *), const char *what)
{
	struct instant limit = instant_add(u->now, PLAN_RECOVERY);

	while (!done(u)) {
		if (instant_passed(limit, u->now))
			fail_to_recover(u, what);
		universe_step(u);
	}
}

/*
 * A piece of events ends with its slice, and a plan's slices may hold one revision only. If another member must supply them, each
 * revision costs two round trips for each member that is asked in turn. So watchers get more time for as long as the slowest comes on.
 */
static void run_until_watchers(struct universe *u, bool (*current)(struct universe *),
    uint64_t (*slowest)(const struct universe *), const char *what)
{
	const int64_t possible = PLAN_RECOVERY.ns / MAX(4 * u->plan.latency_most.ns * (u->plan.nodes - 1), 1);
	uint64_t reached = slowest(u);
	struct instant limit = instant_add(u->now, PLAN_RECOVERY);

	while (!current(u)) {
		if (instant_passed(limit, u->now)) {
			if (slowest(u) < reached + (uint64_t)MIN(CATCH_UP_REVISIONS_LEAST, possible))
				fail_to_recover(u, what);
			reached = slowest(u);
			limit = instant_add(u->now, PLAN_RECOVERY);
		}
		universe_step(u);
	}
}

/* A state that went wrong is found out at the next point at which states are compared; it, and one that was lost, is
 * replaced, and trusted again. */
static bool states_are_sound(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++)
		if (u->nodes[i].rotten || u->nodes[i].lost ||
		    (node_up(&u->nodes[i]) && replica_view(u->nodes[i].replica).quarantined))
			return false;
	return true;
}

static bool is_swapped(struct universe *u)
{
	return !swap_is_running(u);
}

static bool probed(struct universe *u)
{
	return clients_probed(u);
}

static bool quiet(struct universe *u)
{
	return clients_quiet(u);
}

static bool given(struct universe *u)
{
	return backups_ended(u);
}

void universe_heal(struct universe *u)
{
	nemesis_heal(u);
	backups_heal(u);
	shippers_heal(u);
	u->healed = true;
}

/* The time with faults, and the recovery from them. */
static void live(struct universe *u)
{
	while (!instant_passed((struct instant){ u->plan.length.ns }, u->now)) {
		universe_step(u);
		losses_try(u);
	}
	universe_heal(u);
	run_until(u, is_swapped, "some member has not taken over from etcd");
	run_until(u, churn_ended, "the members are not those that were wanted");
	run_until(u, states_are_sound, "some node still has no state that is trusted");
	run_until(u, upgrade_is_over, "the feature level has not risen");
	clients_probe(u);
	run_until(u, probed, "some node does not serve");
	clients_stop(u);
	run_until(u, quiet, "some client is not served");
	while (etcd_clients_have_extension(u))
		universe_step(u);
	run_until(u, etcd_clients_are_served, "some client of etcd's API is not served");
	/* Each new leader gives every lease its whole time again. */
	priorities_settle(u);
	run_until(u, tenants_are_gone, "some lease, waiter or deadline lives on");
	run_until(u, access_laws_are_met, "the hash has no secret");
	run_until(u, all_equal, "the nodes have not come to one state");
	run_until(u, all_committed, "some node has not committed that state");
	run_until(u, login_laws_are_met, "the members have different keys for logins");
	run_until_watchers(
	    u, watchers_are_current, watchers_slowest, "some watcher has not reached the present");
	run_until_watchers(u, etcd_watchers_are_current, etcd_watchers_slowest,
	    "some stream of etcd's watches has no progress at the present");
	run_until(u, slow_readers_are_current, "some reader has not reached the end of the log");
	run_until(u, shippers_are_current, "the target lacks entries, or not one node ships");
	shipping_laws_check_names(u);
	shipping_laws_restore(u, true);
	backups_end(u);
	run_until(u, given, "some node has not given a backup");
	while (purge_laws_note_running(u))
		run_until(u, purge_laws_have_moved, "some purge makes no progress");
	run_until(u, collector_laws_are_met, "some node has too much garbage, or a value file lingers");
}

static void check_history(struct universe *u)
{
	for (int i = 0; i < u->plan.nodes; i++)
		if (laws_member(u, &u->nodes[i]))
			history_check_state(u, &u->nodes[i]);
	history_check_reads(u);
	registers_check(u);
}

void universe_begin(struct universe *u, const struct plan *p, enum sabotage sabotage, bool aloud)
{
	void (*on_fail)(struct universe *, const char *) = u->on_fail;
	uint64_t clients_from;

	memset(u, 0, sizeof(*u));
	universe_running = u;
	u->on_fail = on_fail;
	u->drawn = u->plan = *p;
	u->sabotage = sabotage;
	if (sabotage != SABOTAGE_NONE) /* it is there to try other laws */
		u->plan.access_grace.ns = 0;
	u->plan.has_first_admins &= sabotage == SABOTAGE_NONE;
	u->story.aloud = aloud;
	u->dice.state = p->seed;
	u->secrets = random_next(&u->dice);
	model_init(&u->model);
	u->model.small_delete_keys = p->small_delete_keys;
	u->model.large_delete_keys = p->large_delete_keys;
	net_init(u);
	sim_nodes_init(u);
	u->nemesis.stopped = p->idle;
	if (p->idle)
		return;
	clients_from = u->events.numbers;
	clients_start(u);
	nemesis_start(u);
	churn_start(u);
	joins_start(u);
	losses_start(u);
	late_answers_start(u);
	backups_start(u);
	watchers_start(u);
	tenants_start(u);
	users_start(u);
	squeeze_start(u);
	etcd_clients_start(u);
	shippers_start(u);
	universe_add(u, SECOND, &watch_kind, NOBODY, 0, 0, NULL);
	strangers_start(u, clients_from);
}

/* All machines and clients are lost. A new cluster begins with one of the backups, and only the model remembers. */
static void begin_restored(struct universe *u)
{
	struct blob *backup = blob_ref(u->backups.kept);
	struct plan drawn = u->drawn, next = drawn;
	struct model model = u->model;
	struct lock_laws locks = u->locks;
	struct deeds deeds;

	model_init(&u->model);
	universe_free(u);
	deeds = u->deeds;
	plan_restore(&next);
	universe_begin(u, &next, u->sabotage, u->story.aloud);
	model_fini(&u->model);
	u->model = model;
	u->locks = locks;
	u->deeds = deeds;
	u->drawn = drawn;
	if (next.swapped)
		swap_start(u, backup);
	else
		restore_node(&u->nodes[0], blob_bytes(backup));
	nemesis_count(u, FAULT_RESTORE);
	blob_unref(backup);
}

void universe_run(struct universe *u, const struct plan *p, enum sabotage sabotage, bool aloud)
{
	universe_begin(u, p, sabotage, aloud);
	if (p->is_disaster) {
		disaster_live(u);
	} else if (p->founding != FOUNDING_NONE) {
		founders_live(u);
	} else {
		hoarders_run(u);
		live(u);
		check_history(u);
		disputes_try(u);
	}
	u->deeds.simulated_ms = (uint64_t)span_to_ms((struct span){ u->now.ns });
	if (u->backups.kept != NULL && universe_idle(u) == NULL) {
		begin_restored(u);
		live(u);
	}
}

struct span universe_until_led(struct universe *u, struct span most)
{
	struct instant from = u->now;

	while (node_leading(u) == NULL) {
		if (instant_between(from, u->now).ns > most.ns)
			universe_fail(u, "nobody leads");
		universe_step(u);
	}
	return instant_between(from, u->now);
}

struct span universe_time_to_leader(struct universe *u, const struct plan *p)
{
	universe_begin(u, p, SABOTAGE_NONE, false);
	u->nemesis.stopped = true;
	universe_until_led(u, PLAN_RECOVERY);
	for (int i = 0; i < p->nodes; i++) {
		node_crash(&u->nodes[i], true);
		node_restart_later(&u->nodes[i], span_ms(1));
	}
	return universe_until_led(u, PLAN_RECOVERY);
}

const char *universe_idle(const struct universe *u)
{
	uint64_t seconds = (uint64_t)span_to_ms(u->drawn.length) / 1000;

	/* The client of a disaster often rests. */
	if (u->deeds.acked < seconds && !u->drawn.is_disaster && u->drawn.founding == FOUNDING_NONE)
		return "too few writes were acknowledged";
	if (u->deeds.reads == 0)
		return "nothing was read";
	if (u->deeds.elections == 0)
		return "nobody was elected";
	return NULL;
}

void universe_free(struct universe *u)
{
	etcd_clients_fini(u);
	sim_nodes_fini(u);
	net_fini(u);
	laws_fini(&u->laws);
	model_fini(&u->model);
	clients_fini(u);
	tenants_fini(u);
	users_fini(u);
	lease_laws_fini(&u->leases);
	login_laws_fini(&u->logins);
	backups_fini(u);
	swap_fini(u);
	late_answers_fini(u);
	disaster_fini(u);
	mem_files_free(&u->shippers.files);
	history_fini(&u->history);
	events_fini(&u->events);
	universe_running = NULL;
}
