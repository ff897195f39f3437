#include "tests/sim/model_trial.h"

const struct model_access model_no_access = { .list[0].name = {
						  (const uint8_t *)KV_ANONYMOUS, sizeof(KV_ANONYMOUS) - 1 } };

struct bytes model_principal_name(size_t place)
{
	static const char *const names[MODEL_PRINCIPALS] = { KV_ANONYMOUS, "root", "ann", "bob", "cy" };

	return bytes_text(names[place]);
}

/* ---- who ---- */

static const struct kv_principal *find_numbered(const struct model_access *a, uint64_t number)
{
	for (const struct kv_principal *p = a->list; p < a->list + MODEL_PRINCIPALS; p++)
		if (p->number == number)
			return p;
	return NULL;
}

const struct kv_principal *model_by_credential(const struct model_access *a, struct bytes credential)
{
	struct reader r = reader_of(credential);
	const uint8_t kind = wire_get_u8(&r);
	bool token = kind == CREDENTIAL_TOKEN;
	struct bytes shown;

	if (kind == CREDENTIAL_ENDED_LOGIN)
		return find_numbered(a, wire_get_u64(&r));
	shown = token ? wire_get_raw(&r, r.left) : wire_get_bytes(&r);
	for (const struct kv_principal *p = a->list; p < a->list + MODEL_PRINCIPALS; p++)
		if (bytes_equal(shown, token ? p->digest : p->certificate))
			return p;
	return token ? NULL : a->list;
}

const struct kv_principal *model_by_caller(const struct model_access *a, struct kv_caller caller)
{
	static const struct kv_principal node = { .admin = 1 };

	for (const struct kv_principal *p = a->list; p < a->list + MODEL_PRINCIPALS; p++)
		if (p->number == caller.principal && p->generation == caller.generation)
			return p;
	return caller.principal == PRINCIPAL_NODE ? &node : NULL;
}

const struct kv_principal *model_viewer(const struct model_access *a, const struct kv_principal *p)
{
	return a->since == 0 || p->admin ? NULL : p;
}

/* ---- may do what ---- */

static bool has_grant(const struct kv_principal *p, enum kv_right right, struct bytes prefix, bool or_part)
{
	struct reader r = reader_of(p->grants);
	struct kv_grant g;

	while (kv_grant_get(&r, &g))
		if (g.realm == REALM_KEYS && (g.rights & right) != 0 &&
		    (bytes_begins(prefix, g.prefix) || (or_part && bytes_begins(g.prefix, prefix))))
			return true;
	return false;
}

bool model_grants(const struct kv_principal *p, enum kv_right right, struct bytes prefix)
{
	return has_grant(p, right, prefix, false);
}

bool model_writes(const struct kv_principal *p)
{
	struct reader r = reader_of(p->grants);
	struct kv_grant g;

	while (kv_grant_get(&r, &g))
		if ((g.rights & RIGHT_WRITE) != 0)
			return true;
	return false;
}

static bool may_run(const struct kv_principal *p, struct bytes encoded, bool whole);

static bool may_do_step(const struct kv_principal *p, const struct kv_step *s, bool whole)
{
	if (s->kind == STEP_TXN)
		return may_run(p, s->value, whole);
	if (s->kind == STEP_GRANT || s->kind == STEP_RENEW)
		return model_writes(p) || s->options == KV_IF_PUBLIC;
	if (s->kind == STEP_GET || s->kind == STEP_RANGE || s->kind == STEP_COUNT || s->kind == STEP_USAGE)
		return has_grant(p, RIGHT_READ, s->key, s->kind != STEP_GET && !whole);
	return s->kind <= STEP_DELETE_RANGE && model_grants(p, RIGHT_WRITE, s->key) &&
	       ((s->flags & KV_PREVIOUS) == 0 || model_grants(p, RIGHT_READ, s->key));
}

static bool may_run(const struct kv_principal *p, struct bytes encoded, bool whole)
{
	struct reader r = reader_of(encoded);
	struct kv_guard g;
	struct kv_step s;
	struct kv_txn txn;
	bool may = kv_txn_get(&r, &txn);

	for (r = reader_of(txn.guards); kv_guard_get(&r, &g);)
		may &= model_grants(p, RIGHT_READ, g.key);
	for (r = reader_of(txn.steps); kv_step_get(&r, &s);)
		may &= may_do_step(p, &s, whole);
	for (r = reader_of(txn.otherwise); kv_step_get(&r, &s);)
		may &= may_do_step(p, &s, whole);
	return may;
}

enum err model_judge(const struct model_access *a, const struct kv_principal *p, struct bytes txn, bool whole)
{
	if (a->since == 0 || (p != NULL && (p->admin || may_run(p, txn, whole))))
		return ERR_OK;
	return p == NULL || p == a->list ? ERR_UNAUTHENTICATED : ERR_FORBIDDEN;
}

/* ---- changes ---- */

static void put_model_principal(struct trial *t, const struct kv_step *s, struct kv_principal *p,
    struct kv_step_result *said, struct buf *records)
{
	struct reader r = reader_of(s->value);
	struct kv_principal wanted, told;

	kv_principal_get(&r, &wanted);
	if ((said->count = p->name.size == 0))
		*p = (struct kv_principal){ .name = s->key, .number = t->point.index };
	if ((said->more = said->count > 0 || s->options == KV_NEW_TOKEN))
		p->digest = wanted.digest;
	p->generation += said->more || !bytes_equal(p->certificate, wanted.certificate);
	p->written = t->point.index;
	p->admin = wanted.admin;
	p->certificate = wanted.certificate;
	p->grants = wanted.grants;
	told = *p;
	told.digest.size = 0;
	kv_principal_put(records, &told);
}

void trial_access_step(
    struct trial *t, const struct kv_step *s, struct kv_step_result *said, struct buf *records)
{
	struct model_access a = *t->point.access;
	size_t place = MODEL_PRINCIPALS - 1;

	/* No client sees the secret. */
	if (s->kind == STEP_SET_HASH_SECRET)
		return;
	while (place > 0 && !bytes_equal(s->key, model_principal_name(place)))
		place--;
	if (s->kind == STEP_SET_ACCESS)
		a.since = s->number == 0 ? 0 : a.since != 0 ? a.since : t->point.index;
	else if (s->kind == STEP_PUT_PRINCIPAL)
		put_model_principal(t, s, &a.list[place], said, records);
	else if (a.list[place].name.size == 0)
		trial_refuse(t, ERR_NO_PRINCIPAL, 0);
	else if (a.list[place].admin) /* there is only one */
		trial_refuse(t, ERR_NO_ADMIN, 0);
	else
		a.list[place] = model_no_access.list[place];
	t->point.access = model_keep(t->model, bytes_of(&a, sizeof(a)));
}
