#include "tests/sim/universe.h"

#define HOARD_BATCH 175
#define HOARDS_MAX 2

bool tenants_one_in(struct universe *u, uint64_t n)
{
	return random_below(&u->tenants.dice, n) == 0;
}

struct bytes tenant_lock_name(size_t lock)
{
	static const char *const names[LOCKS] = { MODEL_LOCK "0", MODEL_LOCK "1" };

	return bytes_text(names[lock]);
}

static void add_tenant_step(struct tenant *t, struct buf *steps, struct kv_step step)
{
	t->step = step;
	step.flags |= KV_EXTENDED;
	kv_step_put(steps, &step);
}

/* Takes the steps. The guard may be NULL. */
static void set_operation(struct tenant *t, const struct kv_guard *guard, struct buf *steps)
{
	struct buf guards = { 0 }, txn = { 0 };

	if (guard != NULL)
		kv_guard_put(&guards, guard);
	kv_txn_put(&txn, &(struct kv_txn){ .guards = buf_bytes(&guards), .steps = buf_bytes(steps) });
	t->operation = blob_new(buf_bytes(&txn));
	t->tries = 0;
	buf_free(&guards);
	buf_free(&txn);
	buf_free(steps);
}

void tenant_set(struct tenant *t, struct kv_step step)
{
	struct buf steps = { 0 };

	add_tenant_step(t, &steps, step);
	set_operation(t, NULL, &steps);
}

/* ---- leases and keys ---- */

static uint64_t draw_ttl(struct universe *u)
{
	return dice_between(&u->tenants.dice, KV_TTL_MS_LEAST, tenants_one_in(u, 6) ? 6000 : 2000);
}

static void draw_grant(struct universe *u, struct tenant *t)
{
	struct kv_step s = { .kind = STEP_GRANT, .ttl_ms = draw_ttl(u) };

	s.lease = tenants_one_in(u, 3) ? 0 : 1 + (uint64_t)(t - u->tenants.list);
	s.options = tenants_one_in(u, 4) ? KV_DETACH : 0;
	tenant_set(t, s);
}

static void draw_session(struct universe *u, struct tenant *t)
{
	struct kv_step s = { .kind = STEP_OPEN_SESSION, .ttl_ms = draw_ttl(u) };
	struct buf session = { 0 };

	kv_session_put(&session, &(struct kv_session){ .name = bytes_text("tenant") });
	s.value = buf_bytes(&session);
	s.options = tenants_one_in(u, 2) ? KV_DETACH : 0;
	s.delay_ms = tenants_one_in(u, 4) ? 0 : (uint32_t)dice_skewed(&u->tenants.dice, 200, 2000);
	tenant_set(t, s);
	buf_free(&session);
}

static void draw_revoke(struct universe *u, struct tenant *t, bool grants_again)
{
	struct buf steps = { 0 };

	add_tenant_step(t, &steps,
	    (struct kv_step){ .kind = STEP_REVOKE,
		.lease = t->lease,
		.options = t->session             ? KV_SESSION
			   : tenants_one_in(u, 3) ? KV_UNCLEAN
						  : 0 });
	if (grants_again && !t->own)
		add_tenant_step(t, &steps,
		    (struct kv_step){ .kind = STEP_GRANT, .lease = t->lease, .ttl_ms = draw_ttl(u) });
	set_operation(t, NULL, &steps);
}

/* All tenants share one long lease. It holds no lock, because it would outlast the universe. */
static void draw_long_lease(struct universe *u, struct tenant *t)
{
	struct kv_step s = { .kind = tenants_one_in(u, 3) ? STEP_REVOKE : STEP_RENEW,
		.lease = TENANTS_MAX + 1 };

	if (model_live_lease(model_last(&u->model), s.lease) == NULL) {
		s.kind = STEP_GRANT;
		s.ttl_ms = KV_LONG_LEASE_MS + draw_ttl(u);
	}
	tenant_set(t, s);
}

/* The transactions overwrite, delete, compare and watch their keys. The others live long enough to end by time. */
static struct bytes draw_leased_key(struct universe *u)
{
	static const char *const keys[] = { MODEL_LEASED "a", MODEL_LEASED "b", MODEL_LEASED "c",
		MODEL_LEASED "d", MODEL_LEASED "e" };

	if (tenants_one_in(u, 2))
		return txns_key(&u->tenants.dice);
	return bytes_text(keys[random_below(&u->tenants.dice, countof(keys))]);
}

static struct bytes draw_refreshed_key(struct universe *u)
{
	const struct model_point *p = model_last(&u->model);

	for (size_t i = 0; i < p->item_count; i++)
		if (p->items[i].kind == ITEM_TTL && tenants_one_in(u, 2))
			return p->items[i].name;
	return draw_leased_key(u);
}

static void draw_key_step(struct universe *u, struct tenant *t)
{
	struct kv_step s = { .kind = STEP_PUT, .key = draw_leased_key(u) };

	if (tenants_one_in(u, 2)) {
		s.kind = tenants_one_in(u, 3) ? STEP_REFRESH : STEP_PUT;
		s.ttl_ms = draw_ttl(u);
	} else {
		s.lease = t->lease;
		s.flags = KV_PREVIOUS;
	}
	if (s.kind == STEP_REFRESH) {
		s.key = draw_refreshed_key(u);
	} else if (tenants_one_in(u, 4)) {
		s.key = bytes_text(MODEL_LEASED "/queue/");
		s.options = KV_SEQUENTIAL;
	}
	tenant_set(t, s);
}

/* Mostly the same key, so that sessions meet. */
static void draw_acquire(struct universe *u, struct tenant *t)
{
	struct kv_step s = { .kind = STEP_SET, .flags = KV_KEYS_ONLY, .lease = t->lease };

	s.key = tenants_one_in(u, 3) ? draw_leased_key(u) : bytes_text(MODEL_LEASED "a");
	s.value = bytes_text(tenants_one_in(u, 2) ? "held" : "");
	s.options = tenants_one_in(u, 4) ? KV_RELEASE : KV_ACQUIRE;
	tenant_set(t, s);
}

bool tenant_hoards(const struct tenant *t)
{
	return t->hoarded > 0 && t->hoarded <= KV_PART_KEYS_MAX;
}

static void draw_hoard(struct universe *u, struct tenant *t)
{
	struct buf steps = { 0 }, key = { 0 };

	u->tenants.hoards += t->hoarded == 0;
	for (int i = 0; i < HOARD_BATCH; i++) {
		buf_clear(&key);
		buf_printf(&key, MODEL_LEASED "/%04u", t->hoarded++);
		add_tenant_step(t, &steps,
		    (struct kv_step){ .kind = STEP_PUT, .key = buf_bytes(&key), .lease = t->lease });
	}
	set_operation(t, NULL, &steps);
	buf_free(&key);
}

/* ---- locks ---- */

static void draw_lock(struct universe *u, struct tenant *t)
{
	struct kv_step s = { .kind = STEP_LOCK, .lease = t->lease, .value = bytes_text("asked") };
	struct random *r = &u->tenants.dice;

	t->lock = tenants_one_in(u, 2) ? 0 : random_below(r, LOCKS);
	t->token = 0;
	s.key = tenant_lock_name(t->lock);
	s.wait_ms = tenants_one_in(u, 5) ? 0 : (uint32_t)dice_skewed(r, 100, 4000);
	s.delay_ms = tenants_one_in(u, 3) ? (uint32_t)dice_skewed(r, 50, 1500) : 0;
	if (t->lease == 0) {
		s.lease = dice_between(r, 100, KV_LEASE_ID_MAX);
		s.ttl_ms = draw_ttl(u);
		/* Only such a lease needs a confirmation of its grant. */
		s.ttl_ms += s.ttl_ms % 3 == 0 ? KV_WAITING_TTL_MS_MAX : 0;
	}
	tenant_set(t, s);
}

static void draw_fenced(struct universe *u, struct tenant *t)
{
	struct kv_guard fence = { .kind = tenants_one_in(u, 4) ? GUARD_LOCK : GUARD_FENCE,
		.key = tenant_lock_name(t->lock),
		.number = t->token };
	struct buf steps = { 0 }, key = { 0 };
	uint8_t token[8];

	wire_store_u64(token, t->token);
	buf_printf(&key, LOCK_GUARDED "%zu", t->lock);
	add_tenant_step(t, &steps,
	    (struct kv_step){
		.kind = STEP_PUT, .key = buf_bytes(&key), .value = bytes_of(token, sizeof(token)) });
	set_operation(t, &fence, &steps);
	buf_free(&key);
}

static void draw_as_holder(struct universe *u, struct tenant *t)
{
	struct kv_step s = { .kind = STEP_UNLOCK, .key = tenant_lock_name(t->lock), .number = t->token };

	if (tenants_one_in(u, 4)) {
		s.kind = STEP_PROCLAIM;
		s.value = bytes_text("proclaimed");
	}
	/* The model has no room for the delays of a hoard. */
	if (u->plan.large_leases && !t->session && u->tenants.hoards < HOARDS_MAX && tenants_one_in(u, 10))
		draw_hoard(u, t);
	else if (t->hoarded > 0 || tenants_one_in(u, 2))
		draw_fenced(u, t);
	else
		tenant_set(t, s);
}

/* Beside a state lane that is held up, any other request would just wait. */
static void draw_beside_long_entry(struct universe *u, struct tenant *t)
{
	if (!tenants_one_in(u, 6))
		tenant_set(t, (struct kv_step){ .kind = STEP_RENEW, .lease = t->lease });
	else if (t->own && t->token != 0)
		draw_as_holder(u, t);
	else
		draw_revoke(u, t, false);
}

void tenant_draw(struct universe *u, struct tenant *t)
{
	uint64_t given_up = t->given_up;

	t->given_up = 0;
	if (given_up != 0)
		tenant_set(t, (struct kv_step){ .kind = STEP_RENEW, .lease = given_up });
	else if (tenant_hoards(t))
		draw_hoard(u, t);
	else if (t->lease != 0 && renewal_laws_is_leader_held(u))
		draw_beside_long_entry(u, t);
	else if (t->overslept && t->token != 0)
		draw_fenced(u, t);
	else if (t->lease != 0 && tenants_one_in(u, t->hurried ? 3 : 16))
		draw_revoke(u, t, t->hurried);
	else if (t->lease != 0 && (t->hurried || tenants_one_in(u, 3)))
		tenant_set(t, (struct kv_step){ .kind = STEP_RENEW, .lease = t->lease });
	else if (t->session && !tenants_one_in(u, 3))
		draw_acquire(u, t);
	else if (t->lease == 0 &&
		 tenants_one_in(u, model_last(&u->model)->level < FEATURE_LEVEL_SESSIONS ? 32 : 4))
		draw_session(u, t);
	else if (tenants_one_in(u, 16))
		draw_long_lease(u, t);
	else if (tenants_one_in(u, 3))
		draw_key_step(u, t);
	else if (t->token != 0 && (t->own || !tenants_one_in(u, 10)))
		draw_as_holder(u, t);
	else if (t->lease == 0 && tenants_one_in(u, 2))
		draw_grant(u, t);
	else
		draw_lock(u, t);
}
