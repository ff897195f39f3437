#include "tests/sim/access_laws.h"
#include "tests/sim/quota_laws.h"
#include "worker/kv/format/setting.h"

#define ADMIN 1 /* its place among the principals */
#define USER_LEASE 0x7a0000 /* the first of their ids */
#define USER_LEASE_MS 3000

static const struct event_kind user_wake_kind, user_ask_kind, user_leave_kind;
static const uint8_t admin_credential[1 + KV_DIGEST_BYTES] = { CREDENTIAL_TOKEN };

struct bytes users_admin_credential(const struct universe *u)
{
	return bytes_of(admin_credential, u->plan.access_grace.ns > 0 ? sizeof(admin_credential) : 0);
}

bool users_await_admin(const struct universe *u)
{
	const struct model_point *last = model_last(&u->model);
	/* Until a takeover has chosen its source, the model is still that of the lost cluster. */
	const bool is_outdated = u->plan.restored && last->index < MODEL_RESTORE_STEP;

	return u->plan.access_grace.ns > 0 && (is_outdated || !last->access->list[ADMIN].admin);
}

/* ---- drawing requests ---- */

static uint8_t pick(struct universe *u, uint8_t choices)
{
	return (uint8_t)random_below(&u->users.dice, choices);
}

static struct bytes pick_user_key(struct universe *u)
{
	static const char *const keys[] = { "z", "z", "za", "za", "zaa", "zab", "zb", "zba" };

	return bytes_text(keys[pick(u, 8)]);
}

static void put_single_step(const struct kv_step *s, struct buf *txn)
{
	struct buf steps = { 0 };

	kv_step_put(&steps, s);
	kv_txn_put(txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	buf_free(&steps);
}

static bool has_logins(const struct universe *u)
{
	return u->plan.faults[FAULT_REVOKE] && model_last(&u->model)->level >= FEATURE_LEVEL_ROLES;
}

/* Of two hashes, so that the same one often comes again. */
static struct bytes draw_password(struct universe *u)
{
	static const char *const hashes[] = { "",
		"$2a$04$aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
		"$2a$04$bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb" };

	return bytes_text(hashes[random_below(&u->users.login_dice, 3)]);
}

static void draw_principal(struct universe *u, size_t place, struct buf *out)
{
	uint8_t digest[KV_DIGEST_BYTES] = { 0 };
	struct kv_principal p = { .admin = place == ADMIN,
		.digest = { digest, place == 0 ? 0 : sizeof(digest) } };
	struct buf grants = { 0 };

	if (place > ADMIN)
		wire_store_u64(digest, random_next(&u->users.dice));
	if (place > ADMIN && pick(u, 4) > 0)
		p.certificate = model_principal_name(place);
	if (place > ADMIN && has_logins(u))
		p.password = draw_password(u);
	/* Anonymous gets no right to write, because the model does not know who owns a lease. */
	for (int i = pick(u, place == 0 ? 2 : 6); i > 0; i--) {
		struct kv_grant g = { .prefix = pick_user_key(u) };

		g.realm = pick(u, 8) == 0 ? REALM_LOCKS : REALM_KEYS;
		g.rights = place == 0 ? RIGHT_READ : (uint8_t)(1 + pick(u, 3));
		kv_grant_put(&grants, &g);
	}
	p.grants = buf_bytes(&grants);
	kv_principal_put(out, &p);
	buf_free(&grants);
}

void users_put_admin(struct universe *u, struct buf *txn)
{
	struct buf value = { 0 };

	draw_principal(u, ADMIN, &value);
	put_single_step(
	    &(struct kv_step){ STEP_PUT_PRINCIPAL, model_principal_name(ADMIN), .value = buf_bytes(&value) },
	    txn);
	buf_free(&value);
}

static bool knows_quotas(const struct universe *u)
{
	return model_last(&u->model)->level >= FEATURE_LEVEL_QUOTAS;
}

/* Such an alarm stops all clients, and does not end by itself. */
static bool has_admins_alarm(const struct universe *u)
{
	return model_last(&u->model)->alarm == KV_UNLIMITED;
}

static bool wants_revocation(struct universe *u)
{
	return u->plan.faults[FAULT_REVOKE] && !users_await_admin(u) &&
	       model_last(&u->model)->level >= FEATURE_LEVEL_REVOCATIONS &&
	       dice_chance(&u->users.login_dice, 200000);
}

/* In a disaster the clocks jump. */
static bool has_expiry(const struct universe *u)
{
	return u->plan.faults[FAULT_REVOKE] && !u->plan.is_disaster &&
	       model_last(&u->model)->level >= FEATURE_LEVEL_TOKEN_EXPIRY;
}

/* The slowest clock has reached this expiry, so it revives no token. */
static struct kv_step draw_early_expiry(struct universe *u, size_t place, struct buf *value)
{
	kv_principal_put(
	    value, &(struct kv_principal){ .traits = TRAIT_EXPIRES, .expires_ms = node_wall_ms(u, 0) });
	return (struct kv_step){ STEP_PUT_PRINCIPAL, model_principal_name(place), .flags = KV_EXTENDED,
		.options = KV_TOKEN_ONLY | KV_KEEP_TOKEN, .value = buf_bytes(value) };
}

/* Of this principal's token, or of all logins. */
static struct kv_step draw_revocation(struct universe *u, size_t place, struct buf *value)
{
	nemesis_count(u, FAULT_REVOKE);
	if (place <= ADMIN || dice_chance(&u->users.login_dice, 400000))
		return (struct kv_step){ STEP_REVOKE_LOGINS, .flags = KV_EXTENDED };
	if (has_expiry(u) && model_last(&u->model)->level >= FEATURE_LEVEL_EARLIER_EXPIRY &&
	    dice_chance(&u->users.expiry_dice, 500000))
		return draw_early_expiry(u, place, value);
	kv_principal_put(value, &(struct kv_principal){ 0 });
	return (struct kv_step){ STEP_PUT_PRINCIPAL, model_principal_name(place), .flags = KV_EXTENDED,
		.options = KV_TOKEN_ONLY, .value = buf_bytes(value) };
}

static bool wants_settings(struct universe *u)
{
	return !users_await_admin(u) && model_last(&u->model)->level >= FEATURE_LEVEL_SETTINGS &&
	       dice_chance(&u->users.login_dice, 60000);
}

static struct kv_step draw_settings(struct universe *u)
{
	const uint32_t named = 1 + (uint32_t)random_below(&u->users.login_dice,
				       cluster_settings_known(model_last(&u->model)->level));

	return (struct kv_step){ STEP_PUT_SETTINGS, .flags = KV_EXTENDED, .limit = named,
		.number = dice_chance(&u->users.login_dice, 700000) ? named : 0 };
}

static bool wants_amendment(struct universe *u, size_t place)
{
	return place > ADMIN && model_last(&u->model)->level >= FEATURE_LEVEL_BYLINES &&
	       dice_chance(&u->users.rights_dice, 150000);
}

static struct kv_step draw_amendment(struct universe *u, size_t place, struct buf *value)
{
	struct random *dice = &u->users.rights_dice;
	struct buf grants = { 0 };

	kv_grant_put(&grants, &(struct kv_grant){ REALM_KEYS, (uint8_t)dice_between(dice, 1, 3),
				  .prefix = bytes_of("za", dice_between(dice, 1, 2)) });
	kv_principal_put(value, &(struct kv_principal){ .grants = buf_bytes(&grants) });
	buf_free(&grants);
	return (struct kv_step){ dice_chance(dice, 500000) ? STEP_ADD_RIGHTS : STEP_REMOVE_RIGHTS,
		model_principal_name(place), .value = buf_bytes(value) };
}

static bool wants_issuer(struct universe *u, size_t place)
{
	return place > ADMIN && model_last(&u->model)->level >= FEATURE_LEVEL_ISSUERS &&
	       dice_chance(&u->users.issuer_dice, 250000);
}

static struct kv_step draw_issuer(struct universe *u, size_t place, struct buf *value)
{
	struct buf rules = { 0 };

	if (dice_chance(&u->users.issuer_dice, 200000))
		return (struct kv_step){ STEP_DELETE_ISSUER, .key = bytes_text(MODEL_ISSUER) };
	kv_rule_put(&rules, &(struct kv_rule){ bytes_text("{}"), model_principal_name(place), 0 });
	kv_issuer_put(
	    value, &(struct kv_issuer){
		       .url = bytes_text("u"), .audience = bytes_text("a"), .rules = buf_bytes(&rules) });
	buf_free(&rules);
	return (struct kv_step){ STEP_PUT_ISSUER, bytes_text(MODEL_ISSUER), .value = buf_bytes(value) };
}

/* A new token may expire by itself. For a while, only some nodes' clocks have passed that. */
static void draw_expiry(struct universe *u, struct buf *value)
{
	struct random *dice = &u->users.rights_dice;
	struct reader r = reader_of(buf_bytes(value));
	struct buf expiring = { 0 };
	struct kv_principal p;

	kv_principal_get(&r, &p);
	p.traits = TRAIT_EXPIRES;
	p.expires_ms = dice_chance(dice, 500000) ? node_wall_ms(u, 0) + dice_between(dice, 1, 8000) : 0;
	kv_principal_put(&expiring, &p);
	buf_free(value);
	*value = expiring;
}

/* With first admins, anonymous must get no grant, and nothing would keep the admin from being deleted. */
static size_t draw_place(struct universe *u)
{
	const uint8_t first = u->plan.has_first_admins ? ADMIN + 1 : 0;

	return users_await_admin(u) ? ADMIN : (size_t)first + pick(u, MODEL_DRAWN_PRINCIPALS - first);
}

static void draw_admin_request(struct universe *u, struct user *user)
{
	size_t place = draw_place(u);
	struct kv_step s = { STEP_PUT_PRINCIPAL, model_principal_name(place), .flags = KV_EXTENDED };
	bool on = model_last(&u->model)->access->since != 0;
	struct buf value = { 0 };

	user->level_needed = has_logins(u) ? model_last(&u->model)->level : FEATURE_LEVEL_QUOTAS;
	if (has_admins_alarm(u) || (on && knows_quotas(u) && dice_chance(&u->users.quota_dice, 30000))) {
		s = (struct kv_step){ STEP_SET_ALARM, .flags = KV_EXTENDED, .limit = !has_admins_alarm(u) };
	} else if (wants_revocation(u)) {
		s = draw_revocation(u, place, &value);
		if ((s.options & KV_KEEP_TOKEN) != 0)
			user->level_needed = FEATURE_LEVEL_EARLIER_EXPIRY;
	} else if (wants_settings(u)) {
		s = draw_settings(u);
		user->level_needed = model_last(&u->model)->level;
	} else if (wants_issuer(u, place)) {
		s = draw_issuer(u, place, &value);
		user->level_needed = FEATURE_LEVEL_ISSUERS;
	} else if (wants_amendment(u, place)) {
		s = draw_amendment(u, place, &value);
		user->level_needed = FEATURE_LEVEL_BYLINES;
	} else if (!users_await_admin(u) && pick(u, on ? 50 : 2) == 0) {
		s = (struct kv_step){ STEP_SET_ACCESS, .flags = KV_EXTENDED,
			.number = !on || u->plan.has_first_admins };
	} else if (!users_await_admin(u) && knows_quotas(u) && pick(u, 3) == 0) {
		s = quota_draw_step(&u->users.dice, pick_user_key(u), &value);
	} else if (pick(u, 5) == 0) {
		s = (struct kv_step){ STEP_DELETE_PRINCIPAL, .key = s.key };
	} else {
		draw_principal(u, place, &value);
		s.options = place > ADMIN && pick(u, 2) == 0 ? KV_NEW_TOKEN : 0;
		if (s.options != 0 && has_expiry(u)) {
			draw_expiry(u, &value);
			user->level_needed = FEATURE_LEVEL_TOKEN_EXPIRY;
		}
		s.value = buf_bytes(&value);
	}
	buf_clear(&user->txn);
	put_single_step(&s, &user->txn);
	buf_free(&value);
}

static void draw_user_txn(struct universe *u, bool writes, int depth, struct buf *out);

static void draw_user_step(struct universe *u, bool writes, int depth, struct buf *out)
{
	static const uint8_t kinds[] = { STEP_GET, STEP_RANGE, STEP_COUNT, STEP_PUT, STEP_PUT, STEP_PUT,
		STEP_DELETE, STEP_DELETE_RANGE };
	struct kv_step s = { .kind = kinds[pick(u, writes ? 8 : 3)] };
	struct buf nested = { 0 };

	s.key = pick_user_key(u);
	if (s.kind == STEP_PUT)
		s.value = bytes_of("value", pick(u, 6));
	if (s.kind == STEP_RANGE) {
		s.flags = pick(u, 2) ? KV_REVERSE : 0;
		s.limit = pick(u, 4);
	} else if (s.kind <= STEP_DELETE_RANGE && pick(u, 4) == 0) {
		s.flags = KV_PREVIOUS;
	}
	if (depth < 3 && pick(u, 5) == 0) {
		draw_user_txn(u, writes, depth + 1, &nested);
		s = (struct kv_step){ STEP_TXN, .value = buf_bytes(&nested) };
	}
	kv_step_put(out, &s);
	buf_free(&nested);
}

static void draw_user_txn(struct universe *u, bool writes, int depth, struct buf *out)
{
	struct buf guards = { 0 }, steps = { 0 }, otherwise = { 0 };

	draw_user_step(u, writes, depth, &steps);
	if (pick(u, 5) == 0) {
		kv_guard(&guards, GUARD_EXISTS, pick_user_key(u), 0);
		draw_user_step(u, writes, depth, &otherwise);
	}
	kv_txn_put(out, &(struct kv_txn){ buf_bytes(&guards), buf_bytes(&steps), buf_bytes(&otherwise) });
	buf_free(&guards);
	buf_free(&steps);
	buf_free(&otherwise);
}

/* No certificate and no login counts from a node that is no member. */
static bool are_all_members(const struct universe *u)
{
	return !u->drawn.faults[FAULT_MEMBERS] && !u->drawn.faults[FAULT_WIPE] &&
	       !u->drawn.faults[FAULT_COPY] && !u->plan.restored;
}

/* As an HTTP worker makes it of a JWT. That worker also ends watches at the expiry, so the watcher's has none. */
static void draw_bearer(struct universe *u, struct user *user)
{
	const struct model_access *a = model_last(&u->model)->access;
	struct random *dice = &u->users.issuer_dice;
	const bool expires = has_expiry(u) && user != &u->users.list[1];
	struct buf person = { 0 };

	/* The people have the names of principals. */
	kv_person_put(&person, &(struct kv_person){ bytes_text(MODEL_ISSUER), a->issuer.stamp,
				   model_principal_name(dice_between(dice, 1, 3)) });
	wire_put_u8(&user->credential, CREDENTIAL_JWT);
	kv_bearer_put(
	    &user->credential, &(struct kv_bearer){ a->issuer.principal,
				   expires ? node_wall_ms(u, 0) + dice_between(dice, 1, 4000) : UINT64_MAX, 0,
				   buf_bytes(&person) });
	buf_free(&person);
}

/* A token is used as soon as one node has applied it. */
static void draw_credential(struct universe *u, struct user *user)
{
	const struct kv_principal *p =
	    &model_last(&u->model)->access->list[ADMIN + 1 + pick(u, MODEL_DRAWN_PRINCIPALS - ADMIN - 1)];

	buf_clear(&user->credential);
	if (model_last(&u->model)->access->issuer.stamp != 0 && are_all_members(u) &&
	    dice_chance(&u->users.issuer_dice, 400000)) {
		draw_bearer(u, user);
	} else if (p->password.size > 0 && are_all_members(u) && dice_chance(&u->users.login_dice, 700000)) {
		model_put_login(model_last(&u->model)->access, p, &user->credential);
	} else if (p->name.size > 0 && pick(u, 4) == 0 && are_all_members(u)) {
		wire_put_u8(&user->credential, CREDENTIAL_CERTIFICATE);
		wire_put_bytes(&user->credential, p->name);
	} else if (p->digest.size > 0) {
		wire_put_u8(&user->credential, CREDENTIAL_TOKEN);
		buf_append(&user->credential, p->digest);
	}
}

/* One page of du. Each letter of the keys serves as a separator. */
static void draw_usage_request(struct universe *u, struct user *user)
{
	struct random *dice = &u->users.quota_dice;
	struct kv_step s = { STEP_USAGE, user->prefix, .flags = KV_EXTENDED };

	s.key.size = dice_between(dice, 1, s.key.size);
	s.value = bytes_text(dice_chance(dice, 700000) ? "a" : "b");
	s.after = bytes_of("zab", random_below(dice, 4));
	s.number = random_below(dice, 3);
	s.limit = (uint32_t)random_below(dice, 5);
	user->level_needed = FEATURE_LEVEL_QUOTAS;
	put_single_step(&s, &user->txn);
}

/* A renewal goes through the log, like that of a long lease, so the model knows its verdict. */
static void draw_lease_request(struct universe *u, struct user *user)
{
	struct random *dice = &u->users.lease_dice;
	const struct model_point *now = model_last(&u->model);
	const struct kv_principal *p = model_by_credential(now->access, buf_bytes(&user->credential));
	struct kv_step s = { STEP_GRANT, .flags = KV_EXTENDED, .lease = USER_LEASE + random_below(dice, 3) };

	if (dice_chance(dice, 400000)) {
		buf_clear(&user->credential);
	} else if (p != NULL && p->number != 0 && are_all_members(u)) {
		buf_clear(&user->credential);
		wire_put_u8(&user->credential, CREDENTIAL_ENDED_LOGIN);
		wire_put_u64(&user->credential, p->number);
		/* A wrong stamp, and an epoch that may have been revoked. */
		wire_put_u64(&user->credential, 0);
		wire_put_u64(&user->credential,
		    now->access->login_epoch -
			random_below(&u->users.login_dice, now->access->login_floor > 0 ? 2 : 1));
	}
	if (model_live_lease(now, s.lease) == NULL) {
		s.ttl_ms = USER_LEASE_MS;
	} else {
		s.kind = STEP_RENEW;
		s.options = KV_IF_PUBLIC;
		user->renews = s.lease;
	}
	user->once = 0;
	user->level_needed = FEATURE_LEVEL_RENEWALS;
	put_single_step(&s, &user->txn);
}

static bool wants_lease(struct universe *u)
{
	return u->users.has_leases && model_last(&u->model)->level >= FEATURE_LEVEL_RENEWALS &&
	       dice_chance(&u->users.lease_dice, 300000);
}

static void draw_user_request(struct universe *u, struct user *user)
{
	if (pick(u, u->plan.faults[FAULT_REVOKE] ? 12 : 3) == 0)
		draw_credential(u, user);
	/* The same write again, perhaps as another principal. */
	if (user->once != 0 && pick(u, 2) == 0)
		return;
	user->kind = user == &u->users.list[1] ? REQUEST_WATCH : pick(u, 2) ? REQUEST_READ : REQUEST_WRITE;
	user->level = user->kind == REQUEST_WRITE ? LEVEL_LINEARIZABLE : (enum read_level)pick(u, 3);
	user->once = user->kind == REQUEST_WRITE && pick(u, 2) ? random_next(&u->users.dice) : 0;
	user->prefix = pick_user_key(u);
	user->level_needed = FEATURE_LEVEL_ACCESS;
	user->renews = 0;
	buf_clear(&user->txn);
	if (user->kind == REQUEST_WATCH)
		put_single_step(&(struct kv_step){ STEP_RANGE, .key = user->prefix }, &user->txn);
	else if (user->kind == REQUEST_READ && knows_quotas(u) && dice_chance(&u->users.quota_dice, 300000))
		draw_usage_request(u, user);
	else if (user->kind == REQUEST_WRITE && wants_lease(u))
		draw_lease_request(u, user);
	else
		draw_user_txn(u, user->kind == REQUEST_WRITE, 1, &user->txn);
}

/* ---- asking ---- */

static struct user *find_user(struct universe *u, uint64_t id)
{
	for (struct user *user = u->users.list; user < u->users.list + USERS; user++)
		if (user->id == id)
			return user;
	return NULL;
}

static void rest_user(struct universe *u, struct user *user)
{
	user->node = NULL;
	user->streams = false;
	user->id = ++u->users.ids;
	universe_add(u,
	    dice_span_skewed(&u->users.dice, span_ms(2), span_ms(user == u->users.list ? 1000 : 200)),
	    &user_wake_kind, NOBODY, 0, user->id, NULL);
}

static void on_user_wake(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[pick(u, (uint8_t)u->plan.nodes)];
	struct user *user = find_user(u, e->b);

	/* The admin stays, because an alarm of its own may still be on its way. */
	if (user == NULL || (user->node == NULL && u->healed && user != u->users.list))
		return;
	if (user->node != NULL)
		universe_add(
		    u, span_us(0), &user_leave_kind, user->node->number, USER_CLIENT, user->id, NULL);
	if (user->node != NULL || (u->healed && !has_admins_alarm(u)) || !node_serves(n) ||
	    n->level_most < FEATURE_LEVEL_ACCESS || model_last(&u->model)->level < FEATURE_LEVEL_ACCESS) {
		rest_user(u, user);
		return;
	}
	if (user == u->users.list)
		draw_admin_request(u, user);
	else
		draw_user_request(u, user);
	user->node = n;
	user->sent = u->now;
	user->sent_point = u->model.point_count - 1;
	universe_add(u, span_us(0), &user_ask_kind, n->number, USER_CLIENT, user->id, NULL);
	universe_add(u, dice_span_skewed(&u->users.dice, span_ms(200), span_ms(3000)), &user_wake_kind,
	    NOBODY, 0, user->id, NULL);
}

static void on_user_ask(struct universe *u, const struct event *e)
{
	struct ipc_request q = { .id = e->b, .time_ms = (uint32_t)span_to_ms(u->plan.request) };
	struct user *user = find_user(u, e->b);
	struct node *n = &u->nodes[e->node];
	struct buf keys = { 0 }, watch = { 0 };

	if (user == NULL || (u->healed && user != u->users.list))
		return;
	kv_keys_put(&keys, &(struct kv_keys){ SCOPE_PREFIX, .key = user->prefix });
	kv_watch_put(
	    &watch, &(struct kv_watch){
			.flags = WATCH_PUTS | WATCH_DELETES, .progress_ms = 1000, .keys = buf_bytes(&keys) });
	q.kind = (uint8_t)user->kind;
	q.level = (uint8_t)user->level;
	q.credential = buf_bytes(&user->credential);
	q.token = bytes_of(&user->once, user->once != 0 ? sizeof(user->once) : 0);
	q.operation = buf_bytes(user->kind == REQUEST_WATCH ? &watch : &user->txn);
	story_tell(u, n->number, "is asked by a user: request %llu, kind %u, level %u",
	    (unsigned long long)q.id, q.kind, q.level);
	user->node_applied = replica_view(n->replica).applied;
	n->in_request = true;
	replica_request(n->replica, USER_CLIENT, &q, node_now(n));
	n->in_request = false;
	replica_credit(n->replica, USER_CLIENT, q.id, 1 << 20);
	buf_free(&keys);
	buf_free(&watch);
	node_touch(n);
}

static void on_user_leave(struct universe *u, const struct event *e)
{
	replica_cancel(u->nodes[e->node].replica, USER_CLIENT, e->b);
	node_touch(&u->nodes[e->node]);
}

static const struct event_kind user_wake_kind = { "user", on_user_wake },
			       user_ask_kind = { "user asks", on_user_ask },
			       user_leave_kind = { "user leaves", on_user_leave };

void users_on_answer(struct universe *u, const struct ipc_answer *a)
{
	struct user *user = find_user(u, a->id);

	if (user == NULL)
		return;
	access_laws_on_answer(u, user, a);
	user->streams = true;
	if (!a->more)
		rest_user(u, user);
}

void users_start(struct universe *u)
{
	u->users.dice.state = u->plan.seed ^ 0x7573657273;
	u->users.quota_dice.state = u->plan.seed ^ 0x71756f746173;
	u->users.lease_dice.state = u->plan.seed ^ 0x6c6561736573;
	u->users.login_dice.state = u->plan.seed ^ 0x7265766f6b65;
	u->users.rights_dice.state = u->plan.seed ^ 0x726967687473;
	u->users.expiry_dice.state = u->plan.seed ^ 0x657870697279;
	u->users.issuer_dice.state = u->plan.seed ^ 0x697373756572;
	u->users.has_leases = dice_chance(&u->users.lease_dice, 400000);
	u->users.list[0].kind = REQUEST_WRITE;
	buf_append(&u->users.list[0].credential, users_admin_credential(u));
	for (int i = 0; i < USERS && u->plan.access_grace.ns > 0; i++)
		rest_user(u, &u->users.list[i]);
}

void users_fini(struct universe *u)
{
	for (int i = 0; i < USERS; i++) {
		buf_free(&u->users.list[i].credential);
		buf_free(&u->users.list[i].txn);
	}
	buf_free(&u->users.applied_at);
}
