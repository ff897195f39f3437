#include "tests/sim/strangers.h"

#include <inttypes.h>

#include "common/ipc/member.h"
#include "tests/sim/access_laws.h"
#include "worker/kv/access/identify.h"
#include "worker/replica/base/context.h"

#define CRASHES_MOST 3
/* A waiting stranger takes one of a node's places for requests, of which a plan may have only two. */
#define STRANGER_MS 300

/* A blank node that waits to be added would found a cluster of its own with the option. */
const char *strangers_option_of(const struct node *n)
{
	return n->universe->plan.has_first_admins && (!n->unlisted || n->joiner.joins) ? MODEL_FIRST_ADMINS
										       : "";
}

static bool is_before_first_entry(const struct node *n)
{
	return replica_raft(n->replica) != NULL && replica_view(n->replica).applied == 0;
}

static void put_strangers_operation(const struct node *n, enum request_kind kind, struct buf *out)
{
	const struct bytes key = bytes_text("z");
	struct buf part = { 0 };

	if (kind == REQUEST_READ || kind == REQUEST_WRITE) {
		kv_step_put(
		    &part, &(struct kv_step){ kind == REQUEST_READ ? STEP_GET : STEP_PUT, .key = key });
		kv_txn_put(out, &(struct kv_txn){ .steps = buf_bytes(&part) });
	} else if (kind == REQUEST_WATCH) {
		kv_keys_put(&part, &(struct kv_keys){ SCOPE_KEY, .key = key });
		kv_watch_put(out, &(struct kv_watch){ .flags = WATCH_PUTS, .keys = buf_bytes(&part) });
	} else if (kind == REQUEST_CHANGE) {
		member_change_put(out, &(struct member_change){ MEMBER_REMOVE, .id = bytes_text(n->id) });
	}
	buf_free(&part);
}

static void submit_numbered(struct node *n, uint32_t client, struct ipc_request q)
{
	q.id = ++n->universe->strangers.ids;
	story_tell(n->universe, n->number, "is asked by a %s: request %" PRIu64 ", kind %u, level %u",
	    client == STRANGER_CLIENT ? "stranger" : "first admin", q.id, q.kind, q.level);
	n->in_request = true;
	replica_request(n->replica, client, &q, node_now(n));
	n->in_request = false;
	node_touch(n);
}

static void on_stranger_ask(struct universe *u, const struct event *e)
{
	static const uint8_t kinds[] = { REQUEST_WRITE, REQUEST_READ, REQUEST_WATCH, REQUEST_BACKUP,
		REQUEST_CHANGE, REQUEST_TRANSFER, REQUEST_INSPECT, REQUEST_HOT, REQUEST_PURGE,
		REQUEST_DEFRAGMENT };
	struct ipc_request q = { .kind = kinds[random_below(&u->strangers.dice, sizeof(kinds))],
		.time_ms = STRANGER_MS };
	struct node *n = &u->nodes[e->node];
	struct buf operation = { 0 };

	/* A blank node without the option is open until it has a state. */
	if (n->replica->o.first_admins[0] == '\0' && replica_view(n->replica).applied == 0)
		return;
	if (q.kind == REQUEST_READ || q.kind == REQUEST_WATCH || q.kind == REQUEST_BACKUP)
		q.level = dice_chance(&u->strangers.dice, 700000) ? LEVEL_STALE : LEVEL_LINEARIZABLE;
	put_strangers_operation(n, (enum request_kind)q.kind, &operation);
	q.operation = buf_bytes(&operation);
	u->deeds.cases[CASE_STRANGER_EARLY] += is_before_first_entry(n);
	submit_numbered(n, STRANGER_CLIENT, q);
	buf_free(&operation);
}

static void on_first_admin_ask(struct universe *u, const struct event *e)
{
	struct buf credential = { 0 }, txn = { 0 };

	wire_put_u8(&credential, CREDENTIAL_CERTIFICATE);
	wire_put_bytes(
	    &credential, bytes_text(u->plan.seed % 2 == 0 ? MODEL_NODES_NAME : MODEL_OPERATOR_NAME));
	users_put_admin(u, &txn);
	submit_numbered(&u->nodes[e->node], FIRST_ADMIN_CLIENT,
	    (struct ipc_request){ .kind = REQUEST_WRITE,
		.time_ms = (uint32_t)span_to_ms(u->plan.request),
		.credential = buf_bytes(&credential),
		.operation = buf_bytes(&txn) });
	buf_free(&credential);
	buf_free(&txn);
}

static void on_founder_crash(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->node];

	if (u->strangers.crashes_left == 0 || !is_before_first_entry(n))
		return;
	u->strangers.crashes_left--;
	u->deeds.cases[CASE_FOUNDER_DIED_EARLY]++;
	node_crash(n, u->plan.faults[FAULT_POWER]);
	node_restart_later(n, dice_span_skewed(&u->strangers.dice, span_ms(1), span_ms(300)));
}

static void on_strangers_wake(struct universe *u, const struct event *e)
{
	static const struct event_kind ask = { "stranger asks", on_stranger_ask },
				       admin = { "first admin asks", on_first_admin_ask },
				       crash = { "founder dies", on_founder_crash };
	struct random *dice = &u->strangers.dice;
	const struct node *n = &u->nodes[random_below(dice, (uint64_t)u->plan.nodes)];
	const bool is_founding = users_await_admin(u);
	const struct event_kind *next = &ask;

	if (is_founding && !n->unlisted && dice_chance(dice, 300000))
		next = dice_chance(dice, 500000) ? &admin : &crash;
	if (node_up(n))
		universe_add(u, span_us(0), next, n->number, STRANGER_CLIENT, 0, NULL);
	universe_add(u, dice_span_skewed(dice, span_ms(1), span_ms(is_founding ? 100 : 2000)), e->kind,
	    NOBODY, 0, 0, NULL);
}

/* A node that loses its leader rightly refuses a token that it has not applied, which the other clients do not expect. */
static bool founders_know_admin(const struct universe *u)
{
	for (const struct node *n = u->nodes; n < u->nodes + u->plan.members; n++)
		if (!node_up(n) || !principals_identify(n->replica->principals, users_admin_credential(u),
				       &(struct kv_caller){ 0 }))
			return false;
	return true;
}

/* Takes the events after this number out of the universe. */
static struct events set_events_aside(struct universe *u, uint64_t from)
{
	struct events all = u->events, aside = { 0 };
	struct event e;

	u->events = (struct events){ 0 };
	while (events_next(&all, &e))
		events_add(e.number > from ? &aside : &u->events, e);
	events_fini(&all);
	return aside;
}

void strangers_start(struct universe *u, uint64_t clients_from)
{
	static const struct event_kind wake = { "strangers", on_strangers_wake };
	struct events aside;
	struct event e;

	if (!u->plan.has_first_admins)
		return;
	aside = set_events_aside(u, clients_from);
	u->strangers.dice.state = u->plan.seed ^ 0x737472616e6765U;
	u->strangers.crashes_left =
	    u->plan.faults[FAULT_KILL] || u->plan.faults[FAULT_POWER] ? CRASHES_MOST : 0;
	universe_add(u, span_us(0), &wake, NOBODY, 0, 0, NULL);
	while (!u->plan.restored && !founders_know_admin(u)) {
		if (u->now.ns > PLAN_LENGTH.ns)
			universe_fail(u, "access: no first admin is served");
		universe_step(u);
	}
	u->plan.length.ns += u->now.ns;
	while (events_next(&aside, &e)) {
		e.time.ns += u->now.ns;
		events_add(&u->events, e);
	}
	events_fini(&aside);
}

void strangers_on_answer(struct node *n, uint32_t client, const struct ipc_answer *a)
{
	const bool is_stranger = client == STRANGER_CLIENT;

	if (is_stranger ? a->error == ERR_OK : access_is_refusal(a->error))
		universe_fail(n->universe, "access: n%d %s (request %" PRIu64 ")", n->number + 1,
		    is_stranger ? "serves a caller without a credential" : "refuses a first admin", a->id);
	if (a->error == ERR_BAD_REQUEST)
		universe_fail(n->universe, "request %" PRIu64 " is malformed, so it proves nothing", a->id);
	n->universe->deeds.cases[CASE_STRANGER_REFUSED] += access_is_refusal(a->error);
}
