#include <inttypes.h>

#include "tests/sim/universe.h"
#include "tests/sim/quota_laws.h"
#include "worker/kv/lease/timers.h"

/* As for the other clients. */
#define ANSWER_SLACK span_ms(1000)
#define TRIES_MAX 4

static const struct event_kind wake_kind, arrival_kind, leave_kind;

static uint32_t client_number(const struct universe *u, const struct tenant *t)
{
	return TENANT_CLIENT + (uint32_t)(t - u->tenants.list);
}

static struct tenant *tenant_of(struct universe *u, uint64_t client)
{
	return &u->tenants.list[client - TENANT_CLIENT];
}

bool tenants_use(uint32_t client)
{
	return client >= TENANT_CLIENT && client < TENANT_CLIENT + TENANTS_MAX;
}

static struct span some_ms(struct universe *u, int64_t most)
{
	return dice_span_skewed(&u->tenants.dice, span_us(most * 20), span_ms(most));
}

static void wake_tenant(struct universe *u, struct tenant *t, struct span delay)
{
	universe_add(u, delay, &wake_kind, NOBODY, client_number(u, t), t->id, NULL);
}

/* ---- between requests ---- */

static void forget_lease(struct tenant *t)
{
	t->lease = t->token = t->hoarded = 0;
	t->own = t->session = false;
}

static struct span draw_rest(struct universe *u, struct tenant *t)
{
	int64_t left_ms = lease_laws_left_ms(u, t->lease);

	if (tenant_hoards(t))
		return span_ms(1);
	t->hurried = left_ms > 100 && tenants_one_in(u, 7);
	t->overslept = left_ms > 0 && !t->hurried && tenants_one_in(u, t->token != 0 ? 6 : 16);
	if (t->hurried)
		return span_ms(left_ms - span_to_ms(some_ms(u, 100)));
	return t->overslept ? span_ms(left_ms + 1500) : some_ms(u, 400);
}

/* The worst moment to wake up: the leader has decided to end the lease, and has not proposed that yet. */
static void startle_tenant(struct universe *u, uint64_t lease)
{
	for (struct tenant *t = u->tenants.list; t < u->tenants.list + TENANTS_MAX; t++) {
		if (t->lease != lease || t->operation != NULL || !tenants_one_in(u, 2))
			continue;
		t->id = ++u->tenants.ids;
		t->hurried = true;
		t->overslept = false;
		wake_tenant(u, t, span_us(0));
	}
}

/* The linker sends the replicas' calls here. */
__typeof__(kv_survey) __real_kv_survey, __wrap_kv_survey;

enum err __wrap_kv_survey(
    struct kv *kv, uint64_t cutoff_ms, struct buf steps[SURVEY_LISTS], struct kv_survey *out)
{
	enum err e = __real_kv_survey(kv, cutoff_ms, steps, out);
	struct kv_step s;

	for (size_t i = 0; i < SURVEY_LISTS; i++)
		for (struct reader reader = reader_of(buf_bytes(&steps[i]));
		    kv_step_get(&reader, &s) && s.kind == STEP_REVOKE;)
			startle_tenant(universe_running, s.lease);
	return e;
}

static void end_request(struct universe *u, struct tenant *t, bool again)
{
	t->node = NULL;
	t->id = ++u->tenants.ids;
	if (!again) {
		blob_unref(t->operation);
		t->operation = NULL;
	}
	wake_tenant(u, t, again ? some_ms(u, 100) : draw_rest(u, t));
}

static void end_unanswered(struct universe *u, struct tenant *t)
{
	end_request(u, t, t->step.kind == STEP_LOCK && t->tries < TRIES_MAX);
}

void tenants_on_crash(struct universe *u, const struct node *n)
{
	for (struct tenant *t = u->tenants.list; t < u->tenants.list + TENANTS_MAX; t++)
		if (t->node == n)
			end_unanswered(u, t);
}

/* ---- asking ---- */

static struct span answer_time(const struct universe *u, const struct tenant *t)
{
	return (struct span){ u->plan.request.ns + span_ms(t->step.wait_ms).ns + ANSWER_SLACK.ns };
}

/* The leader has the renewal, in its socket or in its loop, and wakes up when the lease is overdue. */
static void stall_leader(struct universe *u, const struct tenant *t)
{
	if (!u->plan.faults[FAULT_STALL] || u->healed || t->step.kind != STEP_RENEW ||
	    t->sent.timely_term == 0 || t->left_ms > 100 || !tenants_one_in(u, 3))
		return;
	node_pause(t->node, span_ms(t->left_ms + 100 + span_to_ms(some_ms(u, 1000))), false);
	nemesis_count(u, FAULT_STALL);
}

void tenant_send(struct universe *u, struct tenant *t, struct node *n)
{
	bool impatient = t->step.kind == STEP_LOCK && tenants_one_in(u, 3);

	t->node = n;
	t->id = ++u->tenants.ids;
	t->tries++;
	t->sent = lease_laws_sending(u, n, t->step.lease);
	t->left_ms = lease_laws_left_ms(u, t->step.lease);
	t->arrived = INSTANT_NEVER;
	universe_add(u, span_us(0), &arrival_kind, n->number, client_number(u, t), t->id, NULL);
	wake_tenant(u, t, impatient ? some_ms(u, 1000) : span_times(answer_time(u, t), 2));
	stall_leader(u, t);
}

static void on_tenant_arrival(struct universe *u, const struct event *e)
{
	struct tenant *t = tenant_of(u, e->a);
	struct node *n = &u->nodes[e->node];
	struct ipc_request q = {
		.id = t->id, .time_ms = (uint32_t)span_to_ms(u->plan.request), .wait_ms = t->step.wait_ms
	};

	if (e->b != t->id)
		return;
	q.kind = t->step.kind == STEP_LOCK    ? REQUEST_LOCK
		 : t->step.kind == STEP_RENEW ? REQUEST_READ
					      : REQUEST_WRITE;
	q.level = (uint8_t)random_below(&u->tenants.dice, 3);
	q.operation = blob_bytes(t->operation);
	t->arrived = node_now(n);
	/* A real loop would have seen the request in that turn. */
	if (n->turned_asleep.ns >= t->sent.at.ns)
		t->sent.timely_term = 0;
	story_note(u, n->number,
	    "is asked by a tenant: request %" PRIu64 ", step %" PRIu64 ", lease %" PRIu64 ", ttl %" PRIu64
	    ", wait %" PRIu64,
	    (uint64_t[6]){ t->id, t->step.kind, t->step.lease, t->step.ttl_ms, t->step.wait_ms });
	q.credential = users_admin_credential(u);
	n->in_request = true;
	replica_request(n->replica, client_number(u, t), &q, node_now(n));
	n->in_request = false;
	stall_leader(u, t);
	node_touch(n);
}

static void on_tenant_leave(struct universe *u, const struct event *e)
{
	story_note(u, e->node, "is told that a tenant has cancelled request %" PRIu64, (uint64_t[6]){ e->b });
	replica_cancel(u->nodes[e->node].replica, (uint32_t)e->a, e->b);
	node_touch(&u->nodes[e->node]);
}

/* If it asks again, the old node may notice the closed connection only after the new request. */
static void lose_patience(struct universe *u, struct tenant *t)
{
	bool again = t->step.kind == STEP_LOCK && tenants_one_in(u, 2);
	struct node *n = t->node;

	if (n->paused_until.ns + ANSWER_SLACK.ns < u->now.ns && !node_is_slow(n))
		lease_law(u, t->step.lease, node_now(n).ns - answer_time(u, t).ns < t->arrived.ns,
		    "a tenant gets no answer");
	universe_add(u, again ? some_ms(u, 1000) : span_us(0), &leave_kind, n->number, client_number(u, t),
	    t->id, NULL);
	if (!again && t->step.kind == STEP_LOCK && t->step.ttl_ms != 0 && t->tries == 1 &&
	    n == node_leading(u))
		lease_laws_on_abandoned(u, t->step.lease);
	end_request(u, t, again);
}

/* Often one that believes it leads, rightly or not. */
static struct node *draw_tenant_node(struct universe *u)
{
	int first = (int)random_below(&u->tenants.dice, (uint64_t)u->plan.nodes);

	for (int i = tenants_one_in(u, 2) ? u->plan.nodes : 0; i > 0; i--) {
		struct node *n = &u->nodes[(first + i) % u->plan.nodes];

		if (node_up(n) && replica_view(n->replica).leads)
			return n;
	}
	return &u->nodes[first];
}

static void on_tenant_wake(struct universe *u, const struct event *e)
{
	struct tenant *t = tenant_of(u, e->a);
	struct node *n = draw_tenant_node(u);

	if (e->b != t->id || (t->node == NULL && (u->healed || u->plan.tenants == 0)))
		return;
	if (t->node != NULL) {
		lose_patience(u, t);
	} else if (!node_serves(n) || n->level_most < FEATURE_LEVEL_LEASES || users_await_admin(u)) {
		wake_tenant(u, t, some_ms(u, 200));
	} else {
		if (t->operation == NULL)
			tenant_draw(u, t);
		tenant_send(u, t, n);
	}
}

static const struct event_kind wake_kind = { "tenant", on_tenant_wake },
			       arrival_kind = { "tenant asks", on_tenant_arrival },
			       leave_kind = { "tenant leaves", on_tenant_leave };

/* ---- answers ---- */

static void take_lease(struct universe *u, struct tenant *t, struct reader records)
{
	struct kv_lease told;

	kv_lease_get(&records, &told);
	lease_law(u, t->step.lease, reader_done(&records) && (told.id == t->step.lease || t->step.lease == 0),
	    "a tenant is told of another lease");
	if (t->step.kind == STEP_RENEW) {
		lease_laws_on_renewed(u, &t->sent, &told);
		t->timers_term = t->sent.timely_term == t->renewed_term ? t->renewed_term : 0;
		t->renewed_term = t->sent.timely_term == t->node->term ? t->node->term : 0;
		u->deeds.cases[CASE_RENEWAL_BYPASSED] += renewal_laws_is_leader_held(u);
		u->deeds.cases[CASE_RENEWAL_OVERDUE] +=
		    t->sent.timely_term == t->node->term &&
		    lease_laws_fast_ms(u) > t->sent.fast_ms + t->left_ms + 100;
	} else if (told.ttl_ms < KV_LONG_LEASE_MS) {
		forget_lease(t);
		t->lease = told.id;
	}
}

static void take_session(struct universe *u, struct tenant *t, struct reader records)
{
	struct kv_session told;

	kv_session_get(&records, &told);
	lease_law(u, told.lease, reader_done(&records) && told.lease != 0, "a tenant is told of no session");
	forget_lease(t);
	t->lease = told.lease;
	t->session = true;
}

static void take_refused_key(struct universe *u, struct tenant *t, struct reader steps)
{
	struct kv_step_result said;

	kv_step_result_get(&steps, &said);
	u->deeds.cases[CASE_KEY_REFUSED] += said.count == VERDICT_HELD || said.count == VERDICT_DELAYED;
	if (said.count == VERDICT_NO_SESSION)
		forget_lease(t);
}

static void take_lock(struct universe *u, struct tenant *t, struct reader records, bool holds)
{
	struct kv_lock lock;

	kv_lock_get(&records, &lock);
	lease_law(u, t->step.lease, reader_done(&records) && (!holds || lock.lease == t->step.lease),
	    "a tenant is told of another's lock");
	if (!holds) {
		lease_law(u, t->step.lease,
		    instant_between(t->arrived, node_now(t->node)).ns >= span_ms(t->step.wait_ms).ns,
		    "early: a wait ends before its time");
		return;
	}
	lock_laws_on_told(u, &t->sent, tenant_lock_name(t->lock), &lock);
	t->lease = lock.lease;
	t->token = lock.token;
	t->own = t->step.ttl_ms != 0;
	u->deeds.cases[t->own ? CASE_LOCK_OWN : CASE_LOCK_BORROWED]++;
}

static void lose_lock(struct tenant *t)
{
	t->token = 0;
	if (t->own)
		forget_lease(t);
}

static void take_tenant_steps(struct universe *u, struct tenant *t, struct reader steps)
{
	struct kv_step_result said;

	/* A follower has applied the end of the lease, and the leader has not. */
	if (renewal_laws_is_leader_held(u) &&
	    (t->step.kind == STEP_REVOKE || (t->step.kind == STEP_UNLOCK && t->own))) {
		t->given_up = t->lease;
		u->deeds.cases[CASE_RENEWAL_BARRED]++;
	}
	while (kv_step_result_get(&steps, &said) && said.kind == STEP_REVOKE)
		if (t->step.lease == t->lease)
			forget_lease(t);
	if (t->step.kind == STEP_GRANT || t->step.kind == STEP_RENEW)
		take_lease(u, t, reader_of(said.records));
	else if (t->step.kind == STEP_LOCK)
		take_lock(u, t, reader_of(said.records), said.count > 0);
	else if (t->step.kind == STEP_OPEN_SESSION)
		take_session(u, t, reader_of(said.records));
	else if (t->step.options == KV_ACQUIRE)
		u->deeds.cases[CASE_KEY_ACQUIRED]++;
	else if (t->step.kind == STEP_UNLOCK)
		lose_lock(t);
}

static void take_tenant_result(struct universe *u, struct tenant *t, const struct kv_result *r)
{
	if (r->error == ERR_OK) {
		take_tenant_steps(u, t, reader_of(r->steps));
	} else if (r->error == ERR_CONFLICT && t->step.kind == STEP_SET) {
		take_refused_key(u, t, reader_of(r->steps));
	} else if (r->error == ERR_NO_LEASE) {
		if (t->step.kind == STEP_RENEW)
			lease_laws_on_refused(u, &t->sent, t->step.lease);
		if (t->step.lease == t->lease)
			forget_lease(t);
	} else if (r->error == ERR_FENCE || r->error == ERR_CONDITION || r->error == ERR_NOT_HOLDER) {
		u->deeds.cases[CASE_FENCE_REFUSED] += r->error == ERR_FENCE && r->present != 0;
		lose_lock(t);
	} else if (r->error != ERR_QUOTA || !quota_laws_may_refuse(u)) {
		lease_law(u, t->step.lease, r->error == ERR_LEASE_EXISTS && t->step.kind == STEP_GRANT,
		    "a tenant gets an impossible result");
	}
}

void tenants_on_answer(struct universe *u, uint32_t client, const struct ipc_answer *a)
{
	struct reader reader = reader_of(a->result);
	struct tenant *t = tenant_of(u, client);
	struct kv_result r = { .error = a->error };
	unsigned needs =
	    t->session || t->step.kind == STEP_OPEN_SESSION ? FEATURE_LEVEL_SESSIONS : FEATURE_LEVEL_LEASES;

	if (a->id != t->id)
		return;
	lease_law(u, t->step.lease, a->error != ERR_OK || kv_result_get(&reader, &r),
	    "a tenant gets a malformed result");
	story_tell(u, t->node->number, "answers a tenant's request %" PRIu64 ": %s", a->id,
	    err_name((enum err)r.error));
	if (a->error == ERR_OK) {
		take_tenant_result(u, t, &r);
		end_request(u, t, false);
		return;
	}
	lease_law(u, t->step.lease, clients_may_get(u, t->node, needs, (enum err)a->error),
	    "a tenant gets an impossible error");
	end_unanswered(u, t);
}

/* ---- beginning and end ---- */

void tenants_start(struct universe *u)
{
	u->tenants.dice.state = u->plan.seed ^ 0x74656e616e74;
	/* A sabotage is there to try other laws. */
	if (u->plan.tenants == 0 || u->sabotage != SABOTAGE_NONE)
		return;
	for (int i = 0; i < u->plan.tenants; i++)
		wake_tenant(u, &u->tenants.list[i], some_ms(u, 1000));
	lease_laws_start(u);
}

bool tenants_are_gone(struct universe *u)
{
	const struct model_point *p = model_last(&u->model);

	for (int i = 0; i < TENANTS_MAX; i++)
		if (u->tenants.list[i].node != NULL)
			return false;
	for (size_t i = 0; i < p->item_count; i++)
		if (p->items[i].ttl_ms < KV_LONG_LEASE_MS)
			return false;
	return true;
}

void tenants_fini(struct universe *u)
{
	for (int i = 0; i < TENANTS_MAX; i++)
		blob_unref(u->tenants.list[i].operation);
}
