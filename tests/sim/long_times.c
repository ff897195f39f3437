#include "tests/sim/long_times.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/sim/sick_favourite.h"
#include "tests/sim/universe.h"

#define SECOND_MS INT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define LEASE 1
/* Nodes have chores every second, which would take minutes to simulate. So while nothing is near, their timers are coarse. */
#define COARSE_MS (20 * SECOND_MS)

static const struct scene {
	const char *name;
	enum kv_step_kind kind;
	int64_t ttl_ms, failover_ms;
	int64_t tick_ms; /* the longest silence of a leader, by docs/decisions/0032 */
	int renewals; /* each comes at a random moment before the lease is due */
} scenes[] = {
	{ "l3: a key of 30 s with a failover every 7 s ends in its time", STEP_PUT, 30 * SECOND_MS,
	    7 * SECOND_MS, 500, 0 },
	{ "l3: a key of an hour with a failover every 11 minutes ends in its time", STEP_PUT, HOUR_MS,
	    11 * MINUTE_MS, HOUR_MS / 100, 0 },
	{ "l3: a renewed lease of 10 minutes with a failover every 4 never ends early", STEP_GRANT,
	    10 * MINUTE_MS, 4 * MINUTE_MS, 15 * MINUTE_MS / 100, 50 },
	{ "l3: a lease of 30 days with a failover each day ends in its time", STEP_GRANT, 30 * DAY_MS, DAY_MS,
	    MINUTE_MS, 0 },
};

/* One run of a scene. The last three count from the last renewal. */
struct performance {
	struct universe *u;
	const struct scene *scene;
	int64_t failover_at_ms, due_ms, allowed_ms;
	int failovers;
};

static void begin_idle_cluster(struct universe *u)
{
	struct plan p;

	plan_draw(&p, 1, PLAN_LENGTH);
	plan_drop(&p, ~UINT64_C(0));
	p.nodes = p.members = 3;
	p.clients = p.tenants = 0;
	p.idle = true;
	p.election = span_ms(3 * COARSE_MS);
	p.heartbeat = span_ms(COARSE_MS);
	p.latency_least = p.latency_most = p.disk_least = p.disk_most = span_us(200);
	p.turn = span_us(0);
	p.rebuild_bytes = 0;
	memset(p.drift_ppm, 0, sizeof(p.drift_ppm));
	universe_begin(u, &p, SABOTAGE_NONE, false);
	universe_until_led(u, span_times(p.election, 10));
}

static bool is_there(const struct universe *u)
{
	return model_last(&u->model)->item_count > 0;
}

static void request_step(struct performance *p, struct kv_step step)
{
	struct tenant *t = &p->u->tenants.list[0];

	p->due_ms = lease_laws_fast_ms(p->u) + p->scene->ttl_ms;
	p->allowed_ms = SECOND_MS + (step.kind == STEP_RENEW ? KV_LONG_LEASE_SLACK_MS : 0);
	p->failovers = 0;
	tenant_set(t, step);
	tenant_send(p->u, t, node_leading(p->u));
	while (t->node != NULL)
		universe_step(p->u);
}

/* A failover may cost the time since the last tick, and the election. */
static void kill_leader(struct performance *p)
{
	struct node *n = node_leading(p->u);

	node_crash(n, false);
	node_restart_later(n, span_ms(SECOND_MS));
	p->allowed_ms +=
	    p->scene->tick_ms + span_to_ms(universe_until_led(p->u, span_times(p->u->plan.election, 10)));
	p->failover_at_ms += p->scene->failover_ms;
	p->failovers++;
}

static void pass_time(struct performance *p, int64_t until_ms)
{
	int64_t now_ms;

	while (is_there(p->u) && (now_ms = lease_laws_fast_ms(p->u)) < until_ms) {
		bool near = now_ms + 10 * MINUTE_MS > p->failover_at_ms || now_ms + HOUR_MS > p->due_ms;

		p->u->plan.timer_grain = span_ms(near ? 0 : COARSE_MS);
		if (now_ms >= p->failover_at_ms)
			kill_leader(p);
		universe_step(p->u);
	}
}

static bool perform(struct universe *u, const struct scene *s)
{
	struct performance p = { u, s, .failover_at_ms = lease_laws_fast_ms(u) + s->failover_ms };
	struct kv_step first = { .kind = (uint8_t)s->kind, .ttl_ms = (uint64_t)s->ttl_ms };
	int64_t late_ms;

	if (s->kind == STEP_PUT)
		first.key = bytes_text(MODEL_LEASED);
	else
		first.lease = LEASE;
	request_step(&p, first);
	for (int i = 0; i < s->renewals; i++) {
		pass_time(&p, p.due_ms - (int64_t)dice_skewed(&u->dice, 2 * SECOND_MS, (uint64_t)s->ttl_ms));
		request_step(&p, (struct kv_step){ .kind = STEP_RENEW, .lease = LEASE });
	}
	while (is_there(u) && lease_laws_fast_ms(u) <= p.due_ms + p.allowed_ms &&
	       lease_laws_fast_ms(u) <= p.due_ms + s->ttl_ms)
		pass_time(&p, lease_laws_fast_ms(u) + 1);
	late_ms = lease_laws_fast_ms(u) - p.due_ms;
	printf("# %s %.1f s after its time, with %d failovers; %.1f s are allowed; %" PRIu64 " entries\n",
	    is_there(u) ? "still there" : "ended", (double)late_ms / 1000, p.failovers,
	    (double)p.allowed_ms / 1000, model_last(&u->model)->index);
	return !is_there(u) && late_ms >= 0 && u->deeds.cases[CASE_RENEWAL] == (uint64_t)s->renewals;
}

int long_times(void)
{
	size_t count = countof(scenes);
	struct universe *u = xcalloc(1, sizeof(*u));
	int failed = 0;
	bool good;

	printf("1..%zu\n", count + 1);
	for (size_t i = 0; i < count; i++) {
		begin_idle_cluster(u);
		good = perform(u, &scenes[i]);
		printf("%sok %zu - %s\n", good ? "" : "not ", i + 1, scenes[i].name);
		failed += !good;
		universe_free(u);
	}
	good = sick_favourite_play(u);
	printf("%sok %zu - a preferred node whose disk hangs while it leads causes two elections an hour\n",
	    good ? "" : "not ", count + 1);
	failed += !good;
	universe_free(u);
	free(u);
	return failed;
}
