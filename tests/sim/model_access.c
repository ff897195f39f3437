#include "tests/sim/model_trial.h"
#include "worker/kv/format/setting.h"
#include "worker/kv/hash.h"
#include "worker/raft/config.h"

const struct model_access model_no_access = { .list[0].name = {
						  (const uint8_t *)KV_ANONYMOUS, sizeof(KV_ANONYMOUS) - 1 } };

struct bytes model_principal_name(size_t place)
{
	static const char *const names[MODEL_PRINCIPALS] = { KV_ANONYMOUS, "root", "ann", "bob", "cy",
		"nodes", "admin" };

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

static uint64_t stamp_of(const struct kv_principal *p)
{
	return hash_bytes(p->password).low + p->generation;
}

void model_put_login(const struct model_access *a, const struct kv_principal *p, struct buf *out)
{
	wire_put_u8(out, CREDENTIAL_LOGIN);
	wire_put_u64(out, p->number);
	wire_put_u64(out, stamp_of(p));
	wire_put_u64(out, a->login_epoch);
}

static const struct kv_principal *find_by_login(
    const struct model_access *a, struct reader *r, bool has_ended)
{
	const struct kv_principal *p = find_numbered(a, wire_get_u64(r));
	const uint64_t stamp = wire_get_u64(r);

	if (p == NULL || wire_get_u64(r) < (has_ended ? a->login_floor : a->login_epoch))
		return NULL;
	return has_ended || (p->password.size > 0 && stamp == stamp_of(p) &&
				(a->settings & CLUSTER_REFUSE_PASSWORDS) == 0)
		   ? p
		   : NULL;
}

bool model_accepts_stamp(const struct model_access *a, uint64_t stamp)
{
	return stamp == a->issuer.stamp;
}

const struct kv_principal *model_by_credential(const struct model_access *a, struct bytes credential)
{
	struct reader r = reader_of(credential);
	const uint8_t kind = wire_get_u8(&r);
	bool token = kind == CREDENTIAL_TOKEN;
	struct kv_bearer bearer;
	struct kv_person person;
	struct bytes shown;

	if (kv_credential_bearer(credential, &bearer, &person))
		return model_accepts_stamp(a, person.stamp) ? find_numbered(a, bearer.principal) : NULL;
	if (kind == CREDENTIAL_LOGIN || kind == CREDENTIAL_ENDED_LOGIN)
		return find_by_login(a, &r, kind == CREDENTIAL_ENDED_LOGIN);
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

bool model_sees_authors(const struct model_access *a, const struct kv_principal *viewer)
{
	return viewer == NULL || (viewer->number != 0 && (a->settings & CLUSTER_SHOW_AUTHORS) != 0);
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

static bool stays_member(struct bytes members, uint64_t incarnation)
{
	struct raft_member m;

	for (struct raft_members all = raft_members_of(members); raft_members_next(&all, &m);)
		if (m.incarnation == incarnation && m.roles != RAFT_GONE)
			return true;
	return false;
}

bool model_removal_ends_logins(const struct model_access *a, unsigned level)
{
	return level == FEATURE_LEVEL_LOGIN_EPOCHS || (a->settings & CLUSTER_REMOVAL_ENDS_LOGINS) != 0;
}

static void add_model_first_admins(struct model_access *a)
{
	for (size_t i = 0; i < 2; i++)
		a->list[MODEL_DRAWN_PRINCIPALS + i] =
		    (struct kv_principal){ .name = model_principal_name(MODEL_DRAWN_PRINCIPALS + i),
			    .number = (UINT64_C(3) << 50U) + i,
			    .generation = 1,
			    .written = 1,
			    .admin = 1,
			    .certificate = bytes_text(i == 0 ? MODEL_NODES_NAME : MODEL_OPERATOR_NAME) };
	a->since = 1;
	a->settings = CLUSTER_STRICT_RIGHTS;
}

void model_set_members(struct model *m, struct model_point *next, struct bytes members)
{
	struct model_access a = *next->access;
	struct raft_members first = raft_members_of(members);
	struct raft_member was;
	bool removes = false;

	for (struct raft_members all = raft_members_of(next->members); raft_members_next(&all, &was);)
		removes |= was.roles != RAFT_GONE && !was.listing.unstarted &&
			   !stays_member(members, was.incarnation);
	next->members = (struct bytes){ model_keep(m, members), members.size };
	/* Until an entry is applied, the level is that of the one before. */
	a.login_epoch += removes && model_removal_ends_logins(next->access, model_last(m)->level);
	if (next->index == 1 && next->level >= FEATURE_LEVEL_SETTINGS && raft_members_next(&first, &was) &&
	    was.listing.peer_urls.size > 0)
		a.settings = CLUSTER_STRICT_RIGHTS;
	if (next->index == 1 &&
	    bytes_equal(raft_founding_of(members).first_admins, bytes_text(MODEL_FIRST_ADMINS)))
		add_model_first_admins(&a);
	next->access = model_keep(m, bytes_of(&a, sizeof(a)));
}

static void tell_model_principal(struct kv_principal p, struct buf *records)
{
	if (p.password.size > 0)
		p.traits |= TRAIT_HAS_PASSWORD | (p.digest.size > 0 ? TRAIT_HAS_TOKEN : 0);
	if (p.digest.size == 0 && p.number != 0)
		p.traits |= TRAIT_LACKS_TOKEN;
	p.digest.size = p.password.size = 0;
	kv_principal_put(records, &p);
}

/* The users change an expiry by itself only to one that has come. */
static void put_model_expiry(const struct trial *t, uint64_t expires_ms, struct kv_principal *p)
{
	p->generation += p->digest.size > 0 && (p->expires_ms == 0 || expires_ms < p->expires_ms);
	p->expires_ms = expires_ms;
	p->traits = TRAIT_EXPIRES;
	p->written = t->point.index;
}

static void put_model_principal(struct trial *t, const struct kv_step *s, struct kv_principal *p,
    struct kv_step_result *said, struct buf *records)
{
	struct reader r = reader_of(s->value);
	struct kv_principal wanted;
	bool ends_logins;

	kv_principal_get(&r, &wanted);
	if ((said->created = p->name.size == 0))
		*p = (struct kv_principal){ .name = s->key, .number = t->point.index };
	if ((s->options & KV_KEEP_TOKEN) != 0) {
		put_model_expiry(t, wanted.expires_ms, p);
		tell_model_principal(*p, records);
		return;
	}
	if (s->options == KV_TOKEN_ONLY) {
		const struct bytes digest = wanted.digest;

		wanted = *p;
		wanted.digest = digest;
	}
	if ((wanted.traits & TRAIT_EXPIRES) != 0) {
		p->expires_ms = wanted.expires_ms;
		p->traits = p->expires_ms != 0 ? TRAIT_EXPIRES : 0;
	}
	/* One without a token takes the next that comes. */
	ends_logins = s->options != 0 || (p->digest.size == 0 && p->number != 0);
	if (ends_logins)
		p->digest = wanted.digest;
	said->got_digest = ends_logins && p->digest.size > 0;
	if (wanted.password.size > 0) {
		ends_logins |=
		    t->point.level < FEATURE_LEVEL_RENEWALS || !bytes_equal(p->password, wanted.password);
		p->password = wanted.password;
	}
	p->generation += ends_logins || !bytes_equal(p->certificate, wanted.certificate);
	p->written = t->point.index;
	p->admin = wanted.admin;
	p->certificate = wanted.certificate;
	p->grants = wanted.grants;
	tell_model_principal(*p, records);
}

/* The users name one grant at a time, of a prefix. */
static void amend_model_principal(
    struct trial *t, const struct kv_step *s, struct kv_principal *p, struct buf *records)
{
	const bool adds = s->kind == STEP_ADD_RIGHTS;
	struct reader r = reader_of(s->value);
	struct kv_principal rights;
	struct buf grants = { 0 };
	struct kv_grant named, g;
	bool is_met = false;

	kv_principal_get(&r, &rights);
	r = reader_of(rights.grants);
	kv_grant_get(&r, &named);
	for (r = reader_of(p->grants); kv_grant_get(&r, &g);) {
		if (g.realm == named.realm && bytes_equal(g.prefix, named.prefix)) {
			is_met |= adds || (g.rights & named.rights) != 0;
			g.rights = (uint8_t)(adds ? g.rights | named.rights : g.rights & ~named.rights);
		}
		if (g.rights != 0)
			kv_grant_put(&grants, &g);
	}
	if (adds && !is_met)
		kv_grant_put(&grants, &named);
	if (!adds && !is_met)
		trial_refuse(t, ERR_NOT_GRANTED, 0);
	p->grants = grants.size > 0 ? bytes_of(model_keep(t->model, buf_bytes(&grants)), grants.size)
				    : bytes_of(NULL, 0);
	p->written = t->point.index;
	tell_model_principal(*p, records);
	buf_free(&grants);
}

/* The users give it one rule. */
static void put_model_issuer(struct trial *t, const struct kv_step *s, struct model_access *a,
    struct kv_step_result *said, struct buf *records)
{
	struct reader r = reader_of(s->value);
	struct buf rules = { 0 };
	struct kv_issuer is;
	struct kv_rule rule;

	kv_issuer_get(&r, &is);
	r = reader_of(is.rules);
	kv_rule_get(&r, &rule);
	for (const struct kv_principal *p = a->list; p < a->list + MODEL_PRINCIPALS; p++)
		rule.number = bytes_equal(p->name, rule.principal) ? p->number : rule.number;
	if (rule.number == 0) {
		trial_refuse(t, ERR_NO_PRINCIPAL, 1);
		return;
	}
	said->created = a->issuer.stamp == 0;
	if (said->created || a->issuer.principal != rule.number)
		a->issuer.stamp = t->point.index;
	a->issuer.principal = rule.number;
	kv_rule_put(&rules, &rule);
	is.name = s->key;
	is.stamp = a->issuer.stamp;
	is.rules = buf_bytes(&rules);
	kv_issuer_put(records, &is);
	buf_free(&rules);
}

void trial_access_step(
    struct trial *t, const struct kv_step *s, struct kv_step_result *said, struct buf *records)
{
	struct model_access a = *t->point.access;
	size_t place = MODEL_PRINCIPALS - 1;

	while (place > 0 && !bytes_equal(s->key, model_principal_name(place)))
		place--;
	if (s->kind == STEP_SET_HASH_SECRET)
		a.hash_secret = a.hash_secret.size > 0 ? a.hash_secret : s->value;
	else if (s->kind == STEP_REVOKE_LOGINS)
		said->count = a.login_floor = ++a.login_epoch;
	else if (s->kind == STEP_PUT_SETTINGS)
		said->count = a.settings = (a.settings & ~(uint64_t)s->limit) | s->number;
	else if (s->kind == STEP_PUT_ISSUER)
		put_model_issuer(t, s, &a, said, records);
	else if (s->kind == STEP_DELETE_ISSUER && a.issuer.stamp == 0)
		trial_refuse(t, ERR_NO_ISSUER, 0);
	else if (s->kind == STEP_DELETE_ISSUER)
		a.issuer.stamp = 0;
	else if (s->kind == STEP_SET_BACKUP_RECORD)
		a.backup_record = s->number;
	else if (s->kind == STEP_SET_ACCESS)
		a.since = s->number == 0 ? 0 : a.since != 0 ? a.since : t->point.index;
	else if (s->kind == STEP_PUT_PRINCIPAL &&
		 ((s->options & KV_TOKEN_ONLY) == 0 || a.list[place].name.size > 0))
		put_model_principal(t, s, &a.list[place], said, records);
	else if (a.list[place].name.size == 0)
		trial_refuse(t, ERR_NO_PRINCIPAL, 0);
	else if (kv_step_amends_rights(s))
		amend_model_principal(t, s, &a.list[place], records);
	else if (a.list[place].admin) /* there is only one */
		trial_refuse(t, ERR_NO_ADMIN, 0);
	else
		a.list[place] = model_no_access.list[place];
	if (a.since == 0)
		a.hash_secret.size = 0;
	t->point.access = model_keep(t->model, bytes_of(&a, sizeof(a)));
}
