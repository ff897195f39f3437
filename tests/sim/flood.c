#include "tests/sim/flood.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/net/flow.h"
#include "tests/common/kv_steps.h"
#include "tests/sim/universe.h"
#include "worker/replica/requests/pending.h"

#define GREEDY (FLOW_KIND_IPV4 | 0x0a000101)
#define MODEST (FLOW_KIND_IPV4 | 0x0a000102)
#define WRITE_US 25 /* the least that one of their writes costs */
/* The modest client may owe for its last write, and loses a tie. */
#define OVERTAKEN_MAX 3

static const struct event_kind burst_kind, modest_kind;

static uint64_t send_futile_write(struct node *n, uint64_t flow)
{
	struct buf steps = { 0 }, txn = { 0 };
	uint64_t id = ++n->flood.last_id;

	kv_delete_step(&steps, bytes_text("flood"));
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	replica_request(n->replica, FLOOD_CLIENT,
	    &(struct ipc_request){ .id = id,
		.kind = REQUEST_WRITE,
		.time_ms = (uint32_t)span_to_ms(n->universe->plan.request),
		.flow = flow,
		.operation = buf_bytes(&txn) },
	    node_now(n));
	buf_free(&steps);
	buf_free(&txn);
	return id;
}

static void send_modest_write(struct node *n)
{
	struct flood *f = &n->flood;

	if (f->modest_id != 0)
		return;
	f->modest_id = send_futile_write(n, MODEST);
	if (pending_find_client(n->replica->pendings, FLOOD_CLIENT, f->modest_id) != NULL)
		f->modest_at = node_now(n);
	f->overtaken = 0;
	f->waiting_term = 0;
}

static void on_modest_step(struct universe *u, const struct event *e)
{
	send_modest_write(&u->nodes[e->node]);
	node_touch(&u->nodes[e->node]);
}

static void plan_burst(struct node *n)
{
	universe_add(n->universe, dice_span(&n->flood.dice, span_ms(1000), span_ms(40000)), &burst_kind,
	    n->number, 0, 0, NULL);
}

static void on_burst(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->node];
	struct flood *f = &n->flood;

	if (u->healed)
		return;
	plan_burst(n);
	if (f->unanswered > 0 || !node_serves(n) || replica_view(n->replica).leader == 0)
		return;
	send_modest_write(n);
	f->first_id = f->last_id + 1;
	f->unanswered = f->count = dice_between(&f->dice, FLOOD_WRITES_MAX / 2, FLOOD_WRITES_MAX);
	story_tell(u, n->number, "is flooded with %" PRIu64 " writes", f->count);
	for (size_t i = 0; i < f->count; i++) {
		f->writes[i] = FLOOD_SENT;
		send_futile_write(n, GREEDY);
	}
	node_touch(n);
}

static const struct event_kind burst_kind = { "burst", on_burst },
			       modest_kind = { "modest write", on_modest_step };

void flood_on_answer(struct node *n, const struct ipc_answer *a)
{
	struct universe *u = n->universe;
	struct flood *f = &n->flood;
	uint64_t i = a->id - f->first_id;

	if (a->error != ERR_OK && !clients_may_get(u, n, 0, (enum err)a->error))
		universe_fail(
		    u, "n%d answers a write of a flood with %s", n->number + 1, err_name((enum err)a->error));
	if (a->id == f->modest_id) {
		f->modest_id = 0;
		if (f->unanswered > 0)
			universe_add(u, dice_span(&f->dice, span_us(10), u->plan.latency_most), &modest_kind,
			    n->number, 0, 0, NULL);
		return;
	}
	if (i >= f->count || f->writes[i] == FLOOD_ANSWERED)
		universe_fail(
		    u, "answered: n%d answers write %" PRIu64 " of a flood twice", n->number + 1, a->id);
	f->writes[i] = FLOOD_ANSWERED;
	f->unanswered--;
}

/* The greedy client's writes in the pipeline. */
struct flood_census {
	uint64_t inside;
	uint64_t entering; /* in this turn */
	uint64_t ahead; /* those of them that went before the modest client's write */
};

static struct flood_census count_flood(struct node *n, uint64_t term)
{
	struct flood_census c = { 0 };
	struct flood *f = &n->flood;
	const struct pending *p;
	bool is_behind = false;

	TAILQ_FOREACH (p, &n->replica->pendings->stages[STAGE_WRITTEN], in_stage) {
		is_behind |= p->flow == MODEST;
		if (p->flow != GREEDY)
			continue;
		c.inside += p->term == term;
		/* It is one of another node's flood, which has waited for its turn here. */
		if (p->client != FLOOD_CLIENT)
			continue;
		if (f->writes[p->id - f->first_id] == FLOOD_SENT) {
			c.entering++;
			c.ahead += !is_behind;
		}
		f->writes[p->id - f->first_id] = FLOOD_ENTERED;
	}
	return c;
}

static void check_served(struct node *n, const struct flood_census *c, uint64_t term)
{
	struct universe *u = n->universe;
	struct flood *f = &n->flood;
	const struct pendings *all = n->replica->pendings;
	const struct pending *modest = pending_find_client(all, FLOOD_CLIENT, f->modest_id);
	const bool waits = modest != NULL && modest->stage == STAGE_HELD;
	const bool is_inside = modest != NULL && modest->stage == STAGE_WRITTEN;

	f->overtaken = (waits || is_inside) && f->waiting_term == term ? f->overtaken + c->ahead : 0;
	f->waiting_term = waits ? term : 0;
	if (f->overtaken > OVERTAKEN_MAX)
		universe_fail(u,
		    "served: at n%d, %" PRIu64 " writes of one client overtake a write of another",
		    n->number + 1, f->overtaken);
	u->deeds.cases[CASE_FLOOD_PASSED] += is_inside && pending_first(all, STAGE_HELD) != NULL;
}

void flood_on_turn(struct node *n)
{
	struct universe *u = n->universe;
	struct flood *f = &n->flood;
	const struct pendings *all = n->replica->pendings;
	const uint64_t limit_us = MAX(f->limit_us, all->pipeline.limit_us);
	struct flood_census c;
	uint64_t term;

	f->limit_us = all->pipeline.limit_us;
	if (f->unanswered == 0)
		return;
	term = replica_view(n->replica).term;
	c = count_flood(n, term);
	if (c.entering > 0 && f->modest_at.ns != 0 && (c.inside - MIN(c.inside, 1)) * WRITE_US >= limit_us &&
	    instant_between(f->modest_at, node_now(n)).ns < span_ms(FLOW_ACTIVE_MS / 2).ns)
		universe_fail(u, "bounded: n%d lets %" PRIu64 " writes of one client into its pipeline",
		    n->number + 1, c.inside);
	check_served(n, &c, term);
	u->deeds.cases[CASE_FLOOD_HELD] += c.entering > 0 && pending_first(all, STAGE_HELD) != NULL;
}

/* With access control all clients have one principal. A cluster with tight limits would need too long for a burst. */
static bool is_flooded(const struct universe *u)
{
	const struct plan *p = &u->plan;

	return p->seed % 2 == 1 && !p->idle && u->sabotage == SABOTAGE_NONE && p->access_grace.ns == 0 &&
	       p->requests_max > 2 * FLOOD_WRITES_MAX &&
	       (p->window_bytes == 0 || p->window_bytes >= (size_t)16 * 1024);
}

void flood_on_start(struct node *n)
{
	if (!is_flooded(n->universe))
		return;
	n->flood = (struct flood){ .dice = dice_fork(&n->dice) };
	plan_burst(n);
}
