#include "tests/sim/access_laws.h"

#include <inttypes.h>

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

void access_laws_on_entry(struct universe *u)
{
	struct reader r = reader_of(blob_bytes(model_last(&u->model)->result));
	struct kv_result result;

	while (u->users.applied_at.size < u->model.point_count * sizeof(u->now))
		buf_append(&u->users.applied_at, bytes_of(&u->now, sizeof(u->now)));
	kv_result_get(&r, &result);
	u->deeds.cases[CASE_REFUSED_IN_APPLY] += access_is_refusal(result.error);
	u->deeds.cases[CASE_LAST_ADMIN] += result.error == ERR_NO_ADMIN;
}

static const struct kv_principal *principal_at(const struct model_point *p, const struct user *user)
{
	return model_by_credential(p->access, buf_bytes(&user->credential));
}

/* The oldest point of the model on which the answer may rest. */
static size_t oldest_point(const struct user *user)
{
	return user->level == LEVEL_LINEARIZABLE ? user->sent_point : 0;
}

static void check_refusal(struct universe *u, const struct user *user)
{
	bool whole = user->kind == REQUEST_WATCH || user->once != 0, lacked = false;

	for (size_t i = u->model.point_count; !lacked && i-- > oldest_point(user);) {
		const struct model_point *p = &u->model.points[i];
		const struct kv_principal *who = principal_at(p, user);

		lacked = model_judge(p->access, who, buf_bytes(&user->txn), whole) != ERR_OK ||
			 (user->renews != 0 && model_judge_renewal(p->access, model_viewer(p->access, who),
						   model_live_lease(p, user->renews)) != ERR_OK);
	}
	access_law(u, user, lacked, "a request is refused although it was granted all the time");
	u->deeds.cases[user->streams ? CASE_WATCH_REVOKED : CASE_DENIED]++;
}

static void check_user_write(struct universe *u, const struct user *user, struct bytes result)
{
	bool found = false;

	for (size_t i = user->sent_point + 1; !found && i < u->model.point_count; i++) {
		const struct model_point *p = &u->model.points[i];
		const struct kv_principal *who = principal_at(p - 1, user);
		struct reader r = reader_of(blob_bytes(p->entry));
		struct kv_command c;

		found = kv_command_get(&r, &c) && bytes_equal(c.txn, buf_bytes(&user->txn)) &&
			bytes_equal(result, blob_bytes(p->result)) &&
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
	}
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
		    user->kind == REQUEST_WATCH ||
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
	if (user->renews != 0 && a->error == ERR_OK && r.error == ERR_OK)
		cases[user->credential.size == 0 ? CASE_PUBLIC_RENEWED : CASE_USER_RENEWED]++;
	cases[CASE_GRANTED_AGAIN] += r.replayed;
	cases[CASE_GRANTED_RELAYED] += a->error == ERR_OK && node_relays(user->node);
	cases[CASE_GRANTED_RESTORED] += a->error == ERR_OK && u->plan.restored;
	cases[CASE_BEYOND_GRACE] +=
	    a->error == ERR_NO_LEADER && user->level == LEVEL_STALE && !node_relays(user->node);
}
