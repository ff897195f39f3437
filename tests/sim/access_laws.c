#include "tests/sim/access_laws.h"

#include <inttypes.h>

#include "worker/kv/access/identify.h"
#include "worker/replica/base/context.h"

static void access_law(struct universe *u, const struct user *user, bool holds, const char *broken)
{
	if (!holds)
		universe_fail(u, "access: %s (request %" PRIu64 " of a user, at n%d)", broken, user->id,
		    user->node->number + 1);
}

bool access_is_refusal(unsigned error)
{
	return error == ERR_UNAUTHENTICATED || error == ERR_FORBIDDEN;
}

static void count_login_cases(struct universe *u, const struct model_point *now)
{
	const struct model_access *was = now[-1].access, *is = now->access;
	const struct model_point *switched = model_at_index(&u->model, is->since);
	uint64_t *cases = u->deeds.cases;

	if (is->login_epoch > was->login_epoch)
		cases[is->login_floor > was->login_floor ? CASE_LOGINS_REVOKED : CASE_LOGINS_RETIRED]++;
	if (is->hash_secret.size > was->hash_secret.size) {
		cases[CASE_HASH_SECRET]++;
		cases[CASE_HASH_SECRET_LATE] += switched->level < FEATURE_LEVEL_HASH_SECRET;
	}
	for (const struct kv_principal *a = was->list, *b = is->list; b < is->list + MODEL_PRINCIPALS;
	    a++, b++) {
		cases[CASE_TOKEN_REVOKED] += b->name.size > 0 && b->digest.size < a->digest.size;
		/* The model borrows a password from the entry that has set it last. */
		cases[CASE_SAME_PASSWORD] +=
		    a->password.data != b->password.data && a->generation == b->generation;
	}
}

void access_laws_on_entry(struct universe *u)
{
	struct reader r = reader_of(blob_bytes(model_last(&u->model)->result));
	struct kv_result result;

	while (u->users.applied_at.size < u->model.point_count * sizeof(u->now))
		buf_append(&u->users.applied_at, bytes_of(&u->now, sizeof(u->now)));
	kv_result_get(&r, &result);
	u->deeds.cases[CASE_REFUSED_IN_APPLY] += access_is_refusal(result.error);
	u->deeds.cases[CASE_LAST_ADMIN] += result.error == ERR_NO_ADMIN;
	count_login_cases(u, model_last(&u->model));
}

static bool shows_jwt(const struct user *user)
{
	return user->credential.size > 0 && user->credential.data[0] == CREDENTIAL_JWT;
}

/* 0: it has none. */
static uint64_t expiry_of_credential(const struct user *user, const struct kv_principal *who)
{
	struct kv_bearer bearer;

	if (kv_credential_bearer(buf_bytes(&user->credential), &bearer, &(struct kv_person){ 0 }))
		return bearer.expires_ms != UINT64_MAX ? bearer.expires_ms : 0;
	return who->expires_ms != 0 && user->credential.data[0] == CREDENTIAL_TOKEN ? who->expires_ms : 0;
}

static bool has_own_person(const struct user *user, const struct kv_command *c)
{
	struct kv_bearer bearer = { 0 };

	kv_credential_bearer(buf_bytes(&user->credential), &bearer, &(struct kv_person){ 0 });
	return c->principal == 0 ? c->person.size == 0 : bytes_equal(c->person, bearer.person);
}

/* `who` may be NULL. The higher its number, the further ahead a node's clock is. */
static bool has_expired(
    const struct user *user, const struct kv_principal *who, int node, struct instant when)
{
	const struct universe *u = user->node->universe;
	const uint64_t expires_ms = who != NULL ? expiry_of_credential(user, who) : 0;

	return expires_ms != 0 &&
	       expires_ms + (uint64_t)span_to_ms(instant_between(when, u->now)) + (when.ns < u->now.ns) <=
		   node_wall_ms(u, node);
}

static const struct kv_principal *find_unexpired(const struct model_access *a, const struct user *user)
{
	const struct kv_principal *who = model_by_credential(a, buf_bytes(&user->credential));

	return has_expired(user, who, 0, user->sent) ? NULL : who;
}

static const struct kv_principal *principal_at(const struct model_point *p, const struct user *user)
{
	return find_unexpired(p->access, user);
}

/* An entry names no epoch. So the epoch of a write is judged by what its node had applied when it was asked (docs/decisions/0082). */
static const struct kv_principal *find_writer(
    struct universe *u, const struct model_point *p, const struct user *user, struct model_access *room)
{
	const struct model_access *known = model_at_index(&u->model, user->node_applied)->access;

	*room = *p->access;
	room->login_epoch = known->login_epoch;
	room->login_floor = known->login_floor;
	room->settings &= known->settings | ~(uint64_t)CLUSTER_REFUSE_PASSWORDS;
	return find_unexpired(room, user);
}

static bool shows_login(const struct user *user)
{
	return user->credential.size > 0 && user->credential.data[0] == CREDENTIAL_LOGIN;
}

static bool shows_ended_login(const struct user *user)
{
	return user->credential.size > 0 && user->credential.data[0] == CREDENTIAL_ENDED_LOGIN;
}

/* A quarantined member relays too, but the others believe it. */
static bool is_disbelieved(const struct node *n)
{
	const struct replica_view v = replica_view(n->replica);

	return v.visits || v.removed || (v.quarantined && !laws_member(n->universe, n));
}

/* The oldest point of the model on which the answer may rest. */
static size_t oldest_point(const struct user *user)
{
	return user->level == LEVEL_LINEARIZABLE ? user->sent_point : 0;
}

static bool is_denied_to(const struct model_point *p, const struct kv_principal *who, const struct user *user)
{
	const bool whole = user->kind == REQUEST_WATCH || user->once != 0;

	return model_judge(p->access, who, buf_bytes(&user->txn), whole) != ERR_OK ||
	       (user->renews != 0 && model_judge_renewal(p->access, model_viewer(p->access, who),
					 model_live_lease(p, user->renews)) != ERR_OK);
}

static void check_refusal(struct universe *u, const struct user *user)
{
	/* The members ignore an ended login that comes from a node that is none of them. */
	const bool may_be_anybody = shows_ended_login(user) && is_disbelieved(user->node);
	bool lacked = false;

	for (size_t i = u->model.point_count; !lacked && i-- > oldest_point(user);) {
		const struct model_point *p = &u->model.points[i];
		const struct kv_principal *who = principal_at(p, user);

		if (has_expired(user, who, (int)countof(u->nodes), u->now))
			who = NULL;
		lacked =
		    is_denied_to(p, who, user) || (may_be_anybody && is_denied_to(p, p->access->list, user));
	}
	access_law(u, user, lacked, "a request is refused although it was granted all the time");
	u->deeds.cases[user->streams ? CASE_WATCH_REVOKED : CASE_DENIED]++;
}

static void check_user_write(struct universe *u, const struct user *user, struct bytes result)
{
	bool found = false;

	for (size_t i = user->sent_point + 1; !found && i < u->model.point_count; i++) {
		const struct model_point *p = &u->model.points[i];
		struct model_access room;
		const struct kv_principal *who = find_writer(u, p - 1, user, &room);
		struct reader r = reader_of(blob_bytes(p->entry));
		struct kv_command c;

		found = kv_command_get(&r, &c) && bytes_equal(c.txn, buf_bytes(&user->txn)) &&
			bytes_equal(result, blob_bytes(p->result)) && has_own_person(user, &c) &&
			(p[-1].access->since == 0 || c.principal == 0 ||
			    (who != NULL && who->number == c.principal));
	}
	access_law(u, user, found, "a write has a result that no entry of its principal had");
}

static bool reads_as(struct universe *u, const struct user *user, const struct model_point *p,
    const struct kv_principal *who, struct bytes result)
{
	struct buf expected = { 0 };
	bool same;

	if (model_judge(p->access, who, buf_bytes(&user->txn), false) != ERR_OK)
		return false;
	model_read(&u->model, model_viewer(p->access, who), buf_bytes(&user->txn), p->revision, &expected);
	model_withhold_authors(p->access, model_viewer(p->access, who), &expected);
	same = bytes_equal(result, buf_bytes(&expected));
	u->deeds.cases[CASE_PARTIAL] +=
	    same && model_judge(p->access, who, buf_bytes(&user->txn), true) != ERR_OK;
	buf_free(&expected);
	return same;
}

/* Clocks drift by less than a tenth, but one that stands still cannot measure the grace. */
static bool is_beyond_grace(const struct universe *u, const struct user *user, size_t point)
{
	const struct instant *applied_at = (const struct instant *)u->users.applied_at.data;

	if (user->level != LEVEL_STALE || u->model.points[point].access->since == 0 ||
	    point >= user->sent_point || applied_at == NULL || user->node->clock_stands_until.ns > 0)
		return false;
	return instant_between(applied_at[point + 1], user->sent).ns > u->plan.access_grace.ns / 10 * 11;
}

static void count_usage_cases(struct universe *u, const struct kv_result *r)
{
	struct reader reader = reader_of(r->steps);
	struct kv_step_result step;

	if (!kv_step_result_get(&reader, &step) || step.kind != STEP_USAGE || step.count == 0)
		return;
	u->deeds.cases[CASE_USAGE]++;
	u->deeds.cases[CASE_USAGE_PARTIAL] += step.partial;
}

static void check_user_read(
    struct universe *u, const struct user *user, const struct kv_result *r, struct bytes result)
{
	bool found = false;

	for (size_t i = u->model.point_count; !found && i-- > oldest_point(user);) {
		const struct model_point *p = &u->model.points[i];

		found = p->revision == r->revision && !is_beyond_grace(u, user, i) &&
			(reads_as(u, user, p, principal_at(p, user), result) ||
			    reads_as(u, user, p, p->access->list, result));
	}
	access_law(
	    u, user, found, "a read shows what was not granted at its index, or is older than the grace");
	count_usage_cases(u, r);
}

static bool sees_authors_at(const struct model_point *p, const struct user *user)
{
	const struct kv_principal *who = principal_at(p, user);

	return p->access->since == 0 ||
	       (who != NULL && model_sees_authors(p->access, model_viewer(p->access, who)));
}

static void check_event_byline(struct universe *u, const struct user *user, const struct kv_record *event)
{
	const struct model_point *made = model_at_revision(&u->model, event->modify),
				 *last = model_last(&u->model);
	const struct instant *applied_at = (const struct instant *)u->users.applied_at.data;
	const struct bytes author = byline_of(event->byline).author;
	const struct model_change *change =
	    &u->model.changes[model_changes_until(&u->model, event->modify - 1)];
	bool could_see = false, was_anonymous = false;

	for (const struct model_point *p = made; p <= last; p++) {
		could_see |= sees_authors_at(p, user);
		was_anonymous |=
		    model_judge(p->access, p->access->list, buf_bytes(&user->txn), true) == ERR_OK;
	}
	while (model_is_lock(change->record.key))
		change++;
	access_law(u, user,
	    author.size == 0 || (could_see && bytes_equal(author, byline_of(change->record.byline).author)),
	    "a watch gets a wrong author, or one that it may not see");
	access_law(u, user,
	    was_anonymous || !has_expired(user, principal_at(made, user), user->node->number,
				 applied_at[made - u->model.points]),
	    "a watch gets an event from after the expiry of its token");
	u->deeds.cases[CASE_AUTHOR_WITHHELD] += author.size < byline_of(change->record.byline).author.size;
}

static void check_user_events(struct universe *u, const struct user *user, struct bytes result)
{
	struct reader r = reader_of(result);
	struct watch_event event;
	struct kv_events piece;

	kv_events_get(&r, &piece);
	while (kv_events_next(&piece, &event)) {
		const struct model_point *p = model_at_revision(&u->model, event.record.modify);
		bool granted = false;

		for (; p != NULL && !granted && p <= model_last(&u->model); p++)
			granted =
			    model_judge(p->access, principal_at(p, user), buf_bytes(&user->txn), true) ==
				ERR_OK ||
			    model_judge(p->access, p->access->list, buf_bytes(&user->txn), true) == ERR_OK;
		access_law(u, user, granted, "a watch gets an event from after its revocation");
		check_event_byline(u, user, &event.record);
	}
}

/* A token proves itself, and an ended login needs no proof. For any other credential, the members believe none but a member. */
static bool lacks_voucher(const struct user *user)
{
	return user->credential.size > 0 && user->credential.data[0] != CREDENTIAL_TOKEN &&
	       !shows_ended_login(user) && is_disbelieved(user->node);
}

void access_laws_on_answer(struct universe *u, const struct user *user, const struct ipc_answer *a)
{
	struct reader reader = reader_of(a->result);
	uint64_t *cases = u->deeds.cases;
	struct kv_result r = { 0 };

	if (access_is_refusal(a->error))
		check_refusal(u, user);
	else if (a->error != ERR_OK) /* watchers.c judges how watches may end */
		access_law(u, user,
		    user->kind == REQUEST_WATCH || (a->error == ERR_UNVOUCHED && lacks_voucher(user)) ||
			clients_may_get(u, user->node, user->level_needed, (enum err)a->error),
		    "an impossible error");
	else if (user->kind == REQUEST_WATCH)
		check_user_events(u, user, a->result);
	else if (kv_result_get(&reader, &r) && user->kind == REQUEST_READ)
		check_user_read(u, user, &r, a->result);
	else
		check_user_write(u, user, a->result);
	if (model_last(&u->model)->access->since == 0 || user == u->users.list)
		return;
	cases[CASE_GRANTED] += a->error == ERR_OK;
	cases[CASE_TOKEN_EXPIRED] += a->token_expired;
	if (user->renews != 0 && a->error == ERR_OK && r.error == ERR_OK)
		cases[user->credential.size == 0 ? CASE_PUBLIC_RENEWED : CASE_USER_RENEWED]++;
	cases[CASE_JWT_SERVED] += a->error == ERR_OK && shows_jwt(user);
	cases[CASE_JWT_REFUSED] += a->error == ERR_UNAUTHENTICATED && shows_jwt(user);
	cases[CASE_LOGIN_SERVED] += a->error == ERR_OK && shows_login(user);
	cases[CASE_LOGIN_REFUSED] +=
	    access_is_refusal(a->error) && shows_login(user) &&
	    wire_load_u64(user->credential.data + user->credential.size - sizeof(uint64_t)) <
		model_last(&u->model)->access->login_epoch;
	cases[CASE_GRANTED_AGAIN] += r.replayed;
	cases[CASE_GRANTED_RELAYED] += a->error == ERR_OK && node_relays(user->node);
	cases[CASE_GRANTED_RESTORED] += a->error == ERR_OK && u->plan.restored;
	cases[CASE_BEYOND_GRACE] +=
	    a->error == ERR_NO_LEADER && user->level == LEVEL_STALE && !node_relays(user->node);
}

/* --- what a node would answer --- */

static bool takes_epoch(const struct node *n, const struct model_access *a, const struct kv_principal *p,
    enum credential_kind kind, uint64_t epoch)
{
	struct model_access then = *a;
	struct buf login = { 0 };
	struct kv_caller caller;
	bool takes;

	then.login_epoch = epoch;
	model_put_login(&then, p, &login);
	login.data[0] = (uint8_t)kind;
	takes = principals_identify(n->replica->principals, buf_bytes(&login), &caller);
	buf_free(&login);
	return takes;
}

static void check_least_epoch(struct node *n, const struct model_access *a, const struct kv_principal *p,
    enum credential_kind kind, uint64_t least)
{
	if (!takes_epoch(n, a, p, kind, least))
		universe_fail(n->universe, "n%d refuses a login of the epoch %" PRIu64, n->number + 1, least);
	if (least > 0 && takes_epoch(n, a, p, kind, least - 1))
		universe_fail(
		    n->universe, "n%d takes a revoked login of the epoch %" PRIu64, n->number + 1, least - 1);
}

void access_laws_on_turn(struct node *n)
{
	const struct model_point *at = model_at_index(&n->universe->model, n->replica->meta.applied_index);
	const struct principals *all = n->replica->principals;

	if (n->universe->plan.access_grace.ns == 0)
		return;
	if (!bytes_equal(principals_hash_secret(all), at->access->hash_secret))
		universe_fail(n->universe, "n%d has another secret of the hash at %" PRIu64 " than the model",
		    n->number + 1, at->index);
	for (const struct kv_principal *p = at->access->list; p < at->access->list + MODEL_PRINCIPALS; p++) {
		if (p->password.size == 0)
			continue;
		if ((at->access->settings & CLUSTER_REFUSE_PASSWORDS) == 0)
			check_least_epoch(n, at->access, p, CREDENTIAL_LOGIN, at->access->login_epoch);
		check_least_epoch(n, at->access, p, CREDENTIAL_ENDED_LOGIN, at->access->login_floor);
	}
}

bool access_laws_are_met(struct universe *u)
{
	const struct model_access *a = model_last(&u->model)->access;

	return a->since == 0 || a->hash_secret.size > 0;
}
