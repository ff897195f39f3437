#include "worker/kv/access/users.h"

#include <stdlib.h>
#include <string.h>

#include "worker/kv/record.h"

struct user_edit {
	const struct principals *all;
	const struct kv_step *step;
	uint64_t index;
	unsigned level;
	bool reaches_own_rights; /* the admin's flag and the own grants of a principal */
	struct buf *rows;
	struct buf list; /* new roles or grants */
};

/* --- rows --- */

/* Without `content` it is deleted. */
static void put_access_row(
    struct buf *rows, const char *prefix, struct bytes name, const struct kv_principal *content)
{
	struct buf record = { 0 };

	wire_put_u32(rows, (uint32_t)(strlen(prefix) + name.size));
	buf_append_text(rows, prefix);
	buf_append(rows, name);
	if (content != NULL)
		principal_record_put(&record, content);
	wire_put_bytes(rows, buf_bytes(&record));
	buf_free(&record);
}

void users_put_principal(struct buf *rows, const struct kv_principal *p)
{
	put_access_row(rows, "", p->name, p);
}

void users_put_role(struct buf *rows, const struct kv_principal *role)
{
	put_access_row(rows, ACCESS_ROLE_PREFIX, role->name, role);
}

void users_put_number(struct buf *rows, const char *key, uint64_t number)
{
	struct buf record = { 0 };

	wire_put_bytes(rows, bytes_text(key));
	if (number != 0)
		number_record_put(&record, &(struct number_record){ number });
	wire_put_bytes(rows, buf_bytes(&record));
	buf_free(&record);
}

/* --- checks --- */

static bool is_root_name(struct bytes name)
{
	return bytes_equal(name, bytes_text(KV_ROOT));
}

bool users_have_role(const struct principals *all, struct bytes name)
{
	return is_root_name(name) || role_by_name(all, name) != NULL;
}

static bool can_sign_in_under(uint64_t settings, const struct kv_principal *p)
{
	const bool is_user = (p->traits & TRAIT_ETCD_USER) != 0;

	if ((p->digest.size > 0 && p->expires_ms == 0) || p->certificate.size > 0)
		return true;
	if ((settings & CLUSTER_REFUSE_PASSWORDS) != 0)
		return is_user && (settings & CLUSTER_ETCD_JWTS) != 0;
	return is_user || p->password.size > 0;
}

bool users_can_sign_in(const struct principals *all, const struct kv_principal *p)
{
	return can_sign_in_under(principals_settings(all), p);
}

bool users_keep_admin_under(const struct principals *all, uint64_t settings)
{
	for (const struct principal *p = principals_first_admin(all); p != NULL; p = LIST_NEXT(p, in_admins))
		if (can_sign_in_under(settings, &p->is))
			return true;
	return false;
}

bool users_have_usable_admin(const struct principals *all, const struct principal *except, unsigned level)
{
	if (level < FEATURE_LEVEL_REVOCATIONS)
		return principals_admins(all) > (except != NULL && except->admin ? 1 : 0);
	for (const struct principal *p = principals_first_admin(all); p != NULL; p = LIST_NEXT(p, in_admins))
		if (p != except && users_can_sign_in(all, &p->is))
			return true;
	return false;
}

bool users_grant_is_valid(const struct kv_grant *g)
{
	if (g->realm > REALM_LOCKS || g->rights == 0 || g->rights > (RIGHT_READ | RIGHT_WRITE) ||
	    g->prefix.size > KV_KEY_BYTES_MAX || g->end.size > KV_KEY_BYTES_MAX + 1)
		return false;
	return !g->has_end || (g->prefix.size > 0 && (g->end.size == 0 || kv_end_is_open(g->end) ||
							 bytes_compare(g->prefix, g->end) < 0));
}

bool users_grants_fit(struct bytes grants)
{
	size_t count = 0, bytes = 0;
	struct kv_grant g;

	for (struct reader r = reader_of(grants); r.left > 0 && kv_grant_get(&r, &g); count++)
		bytes += g.prefix.size + g.end.size;
	return count <= KV_GRANTS_MAX && bytes <= KV_GRANT_BYTES_MAX;
}

bool users_edit_is_valid(const struct kv_step *s)
{
	struct reader r = reader_of(s->value);
	struct kv_grant g;

	if ((s->kind == STEP_ADD_USER || s->kind == STEP_PUT_ROLE) && !kv_user_name_is_valid(s->key))
		return false;
	if (s->kind == STEP_ADD_USER || s->kind == STEP_SET_PASSWORD)
		return s->value.size == 0 || kv_password_hash_is_valid(s->value);
	if (s->kind == STEP_ADD_GRANT || s->kind == STEP_REMOVE_GRANT)
		return kv_grant_get(&r, &g) && reader_done(&r) && g.has_end &&
		       (s->kind == STEP_REMOVE_GRANT || users_grant_is_valid(&g));
	while (s->kind == STEP_PUT_ROLE && r.left > 0)
		if (!kv_grant_get(&r, &g) || !users_grant_is_valid(&g))
			return false;
	return s->number <= 1;
}

/* --- own roles --- */

bool users_name_own_role(const struct principals *all, const struct kv_principal *p, struct buf *name)
{
	if (!kv_principal_has_own_role(p))
		return false;
	buf_append_text(name, KV_OWN_ROLE_PREFIX);
	buf_append(name, p->name);
	while (role_by_name(all, buf_bytes(name)) != NULL)
		buf_append_text(name, "+");
	return true;
}

const struct principal *users_find_role_owner(const struct principals *all, struct bytes role)
{
	const struct bytes prefix = bytes_text(KV_OWN_ROLE_PREFIX);
	const struct principal *p;
	struct buf own = { 0 };
	struct bytes name;

	if (!bytes_begins(role, prefix))
		return NULL;
	name = bytes_from(role, prefix.size);
	while (name.size > 0 && name.data[name.size - 1] == '+')
		name.size--;
	p = principal_by_name(all, name);
	if (p != NULL && !(users_name_own_role(all, &p->is, &own) && bytes_equal(buf_bytes(&own), role)))
		p = NULL;
	buf_free(&own);
	return p;
}

void users_put_shown_roles(const struct principals *all, const struct kv_principal *p, struct buf *roles)
{
	struct buf own = { 0 };

	if (p->admin)
		kv_roles_change(p->roles, bytes_text(KV_ROOT), true, roles);
	else if (users_name_own_role(all, p, &own))
		kv_roles_change(p->roles, buf_bytes(&own), true, roles);
	else
		buf_append(roles, p->roles);
	buf_free(&own);
}

static const struct principal *find_edited_owner(const struct user_edit *e, struct bytes role)
{
	return e->reaches_own_rights ? users_find_role_owner(e->all, role) : NULL;
}

static enum err write_own_grants(struct user_edit *e, struct kv_principal next, struct bytes grants)
{
	next.grants = grants;
	next.written = e->index;
	users_put_principal(e->rows, &next);
	return ERR_OK;
}

/* --- users --- */

static enum err add_user(struct user_edit *e)
{
	const struct kv_step *s = e->step;

	if (principal_by_name(e->all, s->key) != NULL)
		return ERR_NAME_IN_USE;
	users_put_principal(
	    e->rows, &(struct kv_principal){ .name = s->key,
			 .number = e->index,
			 .generation = 1,
			 .written = e->index,
			 .traits = TRAIT_ETCD_USER | (s->value.size == 0 ? TRAIT_NO_PASSWORD : 0),
			 .password = s->value });
	return principals_count(e->all) < KV_PRINCIPALS_MAX ? ERR_OK : ERR_TOO_LARGE;
}

static bool must_stay_admin(const struct user_edit *e, const struct principal *p)
{
	return principals_enforced(e->all) != 0 && p->admin &&
	       (is_root_name(p->is.name) || !users_have_usable_admin(e->all, p, e->level));
}

static enum err change_roles(struct user_edit *e, struct kv_principal next, struct bytes role, bool has)
{
	buf_clear(&e->list);
	kv_roles_change(next.roles, role, has, &e->list);
	next.roles = buf_bytes(&e->list);
	next.written = e->index;
	users_put_principal(e->rows, &next);
	return has && next.roles.size > KV_PRINCIPAL_ROLE_BYTES_MAX ? ERR_TOO_LARGE : ERR_OK;
}

static enum err change_password(struct user_edit *e, const struct principal *p)
{
	struct kv_principal next = p->is;

	if ((next.traits & TRAIT_NO_PASSWORD) == 0)
		next.password = e->step->value;
	if (e->level >= FEATURE_LEVEL_REVOCATIONS && !users_can_sign_in(e->all, &next) &&
	    must_stay_admin(e, p))
		return ERR_NO_ADMIN;
	next.generation++;
	next.written = e->index;
	users_put_principal(e->rows, &next);
	return ERR_OK;
}

static enum err revoke_role(struct user_edit *e, const struct principal *p, struct bytes role)
{
	struct kv_principal next = p->is;

	if (is_root_name(role) && must_stay_admin(e, p))
		return ERR_NO_ADMIN;
	if (find_edited_owner(e, role) == p)
		return write_own_grants(e, next, bytes_of(NULL, 0));
	if (is_root_name(role) && next.admin && e->reaches_own_rights)
		next.admin = 0;
	else if (!kv_roles_have(next.roles, role))
		return ERR_NOT_GRANTED;
	return change_roles(e, next, role, false);
}

/* The anonymous principal is a user while it has grants, and can only lose them. */
static bool is_edited_as_user(const struct user_edit *e, const struct principal *p)
{
	return p->is.number != 0 ||
	       (e->reaches_own_rights && kv_principal_is_user(&p->is) &&
		   (e->step->kind == STEP_DELETE_USER || e->step->kind == STEP_REVOKE_ROLE));
}

static enum err edit_user(struct user_edit *e)
{
	const struct kv_step *s = e->step;
	const struct principal *p = principal_by_name(e->all, s->key);

	if (p == NULL || !is_edited_as_user(e, p))
		return ERR_NO_PRINCIPAL;
	switch (s->kind) {
	case STEP_SET_PASSWORD:
		return change_password(e, p);
	case STEP_GRANT_ROLE:
		if (!users_have_role(e->all, s->value))
			return ERR_NO_ROLE;
		return kv_roles_have(p->is.roles, s->value) ? ERR_OK : change_roles(e, p->is, s->value, true);
	case STEP_REVOKE_ROLE:
		return revoke_role(e, p, s->value);
	default:
		put_access_row(e->rows, "", s->key, NULL);
		issuers_void_rules(
		    principals_issuers(e->all), p->is.number, PRINCIPAL_DELETED, e->index, e->rows);
		return must_stay_admin(e, p) ? ERR_NO_ADMIN : ERR_OK;
	}
}

/* --- roles --- */

static enum err write_role(struct user_edit *e, struct bytes grants)
{
	users_put_role(
	    e->rows, &(struct kv_principal){ .name = e->step->key, .written = e->index, .grants = grants });
	return grants.size > KV_ROLE_GRANT_BYTES_MAX ? ERR_TOO_LARGE : ERR_OK;
}

static int compare_holders(const void *a, const void *b)
{
	return bytes_compare(((const struct kv_principal *)a)->name, ((const struct kv_principal *)b)->name);
}

static void collect_holder(void *next, const struct kv_principal *holder)
{
	*(*(struct kv_principal **)next)++ = *holder;
}

/* In the order of their names, which is the same on every node. */
static void take_role_from_all(struct user_edit *e)
{
	const size_t count = reaches_count_holders(principals_reaches(e->all), e->step->key);
	struct kv_principal *holders = xcalloc(count + 1, sizeof(*holders)), *next = holders;

	reaches_visit_holders(principals_reaches(e->all), e->step->key, collect_holder, (void *)&next);
	qsort(holders, count, sizeof(*holders), compare_holders);
	/* Only adding a role can exceed a limit. */
	for (size_t i = 0; i < count; i++)
		(void)change_roles(e, holders[i], e->step->key, false);
	free(holders);
}

/* Fills e->list, and returns false if there was nothing to remove.
 * The new grant replaces those of the same range, or else goes before the first that begins later. */
static bool change_grants(struct user_edit *e, struct bytes grants)
{
	struct reader given = reader_of(e->step->value);
	bool adds = e->step->kind == STEP_ADD_GRANT;
	struct kv_grant wanted, g;
	struct buf room = { 0 };

	kv_grant_get(&given, &wanted);
	for (struct reader r = reader_of(grants); kv_grant_get(&r, &g);) {
		const struct kv_grant old = kv_grant_with_end(g, &room);
		const int order = bytes_compare(old.prefix, wanted.prefix);
		const bool same = order == 0 && old.realm == wanted.realm && bytes_equal(old.end, wanted.end);

		if (adds && (same || order > 0)) {
			kv_grant_put(&e->list, &wanted);
			adds = false;
		}
		if (!same)
			kv_grant_put(&e->list, &g);
	}
	buf_free(&room);
	if (adds)
		kv_grant_put(&e->list, &wanted);
	return e->step->kind == STEP_ADD_GRANT || e->list.size != grants.size;
}

/* An own role can only lose grants. */
static enum err edit_own_role(struct user_edit *e)
{
	const struct principal *owner = find_edited_owner(e, e->step->key);

	if (owner == NULL || e->step->kind == STEP_ADD_GRANT)
		return ERR_NO_ROLE;
	if (e->step->kind == STEP_REMOVE_GRANT && !change_grants(e, owner->is.grants))
		return ERR_NOT_GRANTED;
	return write_own_grants(e, owner->is, buf_bytes(&e->list));
}

static enum err edit_role(struct user_edit *e)
{
	const struct kv_step *s = e->step;
	const struct kv_principal *role = role_by_name(e->all, s->key);

	if (s->kind == STEP_PUT_ROLE && role == NULL)
		return principals_roles(e->all) < KV_ROLES_MAX ? write_role(e, s->value) : ERR_TOO_LARGE;
	if (s->kind == STEP_PUT_ROLE)
		return (s->options & KV_IF_ABSENT) != 0 ? ERR_NAME_IN_USE : write_role(e, s->value);
	if (s->kind == STEP_DELETE_ROLE && is_root_name(s->key) && principals_enforced(e->all) != 0)
		return ERR_NO_ADMIN;
	if (role == NULL)
		return edit_own_role(e);
	if (s->kind != STEP_DELETE_ROLE)
		return change_grants(e, role->grants) ? write_role(e, buf_bytes(&e->list)) : ERR_NOT_GRANTED;
	put_access_row(e->rows, ACCESS_ROLE_PREFIX, s->key, NULL);
	take_role_from_all(e);
	return ERR_OK;
}

/* --- all of them --- */

static enum err switch_auth(struct user_edit *e, bool on)
{
	const struct principal *root = principal_by_name(e->all, bytes_text(KV_ROOT));

	if (on == (principals_enforced(e->all) != 0))
		return ERR_OK;
	if (on && (root == NULL || !root->admin || !users_have_usable_admin(e->all, NULL, e->level)))
		return root == NULL ? ERR_NO_PRINCIPAL : ERR_NO_ADMIN;
	users_put_number(e->rows, ACCESS_SWITCH_KEY, on ? e->index : 0);
	return ERR_OK;
}

enum err users_edit(
    const struct principals *all, const struct kv_step *s, uint64_t index, unsigned level, struct buf *rows)
{
	const bool enables = s->kind == STEP_SET_AUTH && s->number != 0;
	struct user_edit edit = { .all = all,
		.step = s,
		.index = index,
		.level = level,
		.reaches_own_rights = level >= FEATURE_LEVEL_REVOCATIONS,
		.rows = rows };
	const size_t before = rows->size;
	enum err e;

	if (s->kind == STEP_SET_AUTH)
		e = switch_auth(&edit, enables);
	else if (s->kind == STEP_ADD_USER)
		e = add_user(&edit);
	else
		e = s->kind < STEP_PUT_ROLE ? edit_user(&edit) : edit_role(&edit);
	/* Exactly as etcd counts, because the entries of its log are judged by this number. */
	if (rows->size > before && !enables)
		users_put_number(rows, ACCESS_REVISION_KEY, principals_revision(all) + 1);
	buf_free(&edit.list);
	return e;
}
