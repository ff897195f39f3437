#include "worker/kv/access/access_steps.h"

#include "worker/kv/access/login_epoch.h"
#include "worker/kv/access/amend.h"
#include "worker/kv/access/users.h"

static bool is_anonymous(struct bytes name)
{
	return bytes_equal(name, bytes_text(KV_ANONYMOUS));
}

static bool are_grants_valid(struct bytes grants, unsigned level)
{
	struct kv_grant g;

	for (struct reader r = reader_of(grants); r.left > 0;)
		if (!kv_grant_get(&r, &g) || !users_grant_is_valid(&g) ||
		    (g.has_end && level < FEATURE_LEVEL_ROLES))
			return false;
	return true;
}

static bool removes_password(const struct kv_principal *p)
{
	return bytes_equal(p->password, bytes_text(KV_NO_PASSWORD));
}

static bool is_extension_valid(const struct kv_principal *p, unsigned level)
{
	const unsigned traits = level >= FEATURE_LEVEL_TOKEN_EXPIRY ? TRAIT_EXPIRES | TRAIT_NO_TOKEN : 0;
	struct bytes last = { NULL, 0 };

	for (struct reader r = reader_of(p->roles); r.left > 0;) {
		const struct bytes role = wire_get_bytes(&r);

		if (bytes_compare(last, role) >= 0)
			return false;
		last = role;
	}
	return (p->traits & ~traits) == 0 && p->roles.size <= KV_PRINCIPAL_ROLE_BYTES_MAX &&
	       (p->password.size == 0 || removes_password(p) || kv_password_hash_is_valid(p->password));
}

static bool is_amendment_valid(const struct kv_step *s, const struct kv_principal *p, unsigned level)
{
	const bool only_grants = p->admin == 0 && p->roles.size == 0;

	return s->number <= HOLDER_ROLE && p->admin <= 1 && p->traits == 0 &&
	       p->digest.size + p->certificate.size + p->password.size == 0 && is_extension_valid(p, level) &&
	       (only_grants || (s->number == HOLDER_PRINCIPAL && !is_anonymous(s->key)));
}

static bool is_token_choice_valid(const struct kv_step *s, const struct kv_principal *p)
{
	if ((s->options & KV_KEEP_TOKEN) != 0)
		return s->options == (KV_KEEP_TOKEN | KV_TOKEN_ONLY) && p->traits == TRAIT_EXPIRES &&
		       p->digest.size == 0;
	if ((p->traits & TRAIT_NO_TOKEN) != 0)
		return s->options == KV_NEW_TOKEN && p->digest.size == 0;
	return p->digest.size == KV_DIGEST_BYTES;
}

bool access_change_is_valid(const struct kv_step *s, unsigned level)
{
	struct reader r = reader_of(s->value);
	struct kv_principal p;

	if (kv_step_edits_users(s))
		return users_edit_is_valid(s);
	if (s->kind == STEP_PUT_SETTINGS)
		return (s->limit & ~cluster_settings_known(level)) == 0 && (s->number | s->limit) == s->limit;
	if (s->kind == STEP_SET_BACKUP_RECORD)
		return BACKUP_DISMISSED <= s->number && s->number <= BACKUP_CONTINUOUS;
	if (s->kind != STEP_PUT_PRINCIPAL && !kv_step_amends_rights(s))
		return s->number <= 1;
	kv_principal_get(&r, &p);
	if (!reader_done(&r) || p.name.size > 0 || (p.number | p.generation | p.written) != 0 ||
	    !are_grants_valid(p.grants, level))
		return false;
	if (kv_step_amends_rights(s))
		return is_amendment_valid(s, &p, level);
	if (!kv_name_is_valid(s->key) || !users_grants_fit(p.grants))
		return false;
	if (kv_principal_is_extended(&p) &&
	    (level < FEATURE_LEVEL_ROLES || is_anonymous(s->key) || !is_extension_valid(&p, level)))
		return false;
	if (is_anonymous(s->key))
		return p.admin == 0 && p.digest.size == 0 && p.certificate.size == 0 && s->options == 0;
	if (p.digest.size == 0 && s->options == KV_TOKEN_ONLY)
		return level >= FEATURE_LEVEL_REVOCATIONS && (p.traits & TRAIT_NO_TOKEN) == 0;
	return p.admin <= 1 && is_token_choice_valid(s, &p) && p.certificate.size <= KV_CERTIFICATE_BYTES_MAX;
}

static void tell_principal(struct run *r, struct kv_principal p)
{
	const bool is_etcd_user = (p.traits & TRAIT_ETCD_USER) != 0;

	if (p.digest.size > 0 && (is_etcd_user || p.password.size > 0))
		p.traits |= TRAIT_HAS_TOKEN;
	if (p.digest.size == 0 && !is_etcd_user && p.number != 0)
		p.traits |= TRAIT_LACKS_TOKEN;
	p.traits |= p.password.size > 0 ? TRAIT_HAS_PASSWORD : 0;
	p.digest = p.password = (struct bytes){ NULL, 0 };
	kv_principal_put(r->out, &p);
}

/* One whose token expires does not count as the last. Such an admin can be alone only while access control is off. */
static bool is_last_admin(const struct run *r, const struct principal *p)
{
	return p != NULL && p->admin &&
	       (r->kv->meta.level < FEATURE_LEVEL_TOKEN_EXPIRY ||
		   users_can_sign_in(r->kv->principals, &p->is)) &&
	       !users_have_usable_admin(r->kv->principals, p, r->kv->meta.level);
}

/* Setting the stored hash again ends no login. */
static bool keeps_password(const struct run *r, const struct principal *p, struct bytes hash)
{
	return r->kv->meta.level >= FEATURE_LEVEL_RENEWALS && bytes_equal(p->is.password, hash);
}

static enum err check_new_principal(
    struct run *r, const struct principal *old, const struct kv_principal *next)
{
	const struct principals *all = r->kv->principals;
	const struct principal *same_token = principal_by_digest(all, next->digest);
	const struct principal *same_certificate = principal_by_certificate(all, next->certificate);

	if ((same_token != NULL && same_token != old) ||
	    (same_certificate != NULL && same_certificate != old))
		return ERR_CREDENTIAL_IN_USE;
	for (struct reader roles = reader_of(next->roles); roles.left > 0;)
		if (!users_have_role(all, wire_get_bytes(&roles)))
			return ERR_NO_ROLE;
	if (!next->admin && !kv_roles_have(next->roles, bytes_text(KV_ROOT)) && is_last_admin(r, old))
		return ERR_NO_ADMIN;
	if (!users_can_sign_in(all, next) && is_last_admin(r, old))
		return ERR_NO_ADMIN;
	/* An operator who has lost the admin's token must get one even then. */
	if (old == NULL && principals_count(all) >= KV_PRINCIPALS_MAX &&
	    r->caller.principal != PRINCIPAL_NODE)
		return budget_exceed(&r->budget, BOUND_PRINCIPALS);
	return ERR_OK;
}

/* Does the step's digest, or its lack of one, take the place of the old token? */
static bool replaces_token(
    const struct kv_step *s, const struct principal *old, const struct kv_principal *given)
{
	if ((s->options & KV_KEEP_TOKEN) != 0)
		return false;
	if ((given->traits & TRAIT_NO_TOKEN) != 0)
		return old != NULL && old->is.digest.size > 0;
	return old == NULL || (s->options & (KV_NEW_TOKEN | KV_TOKEN_ONLY)) != 0 ||
	       (old->is.digest.size == 0 && old->is.number != 0 && (old->is.traits & TRAIT_NO_TOKEN) == 0);
}

/* Adds what a PUT_PRINCIPAL does not replace unless it names it. */
static void keep_unnamed(const struct kv_principal *old, struct kv_principal *next)
{
	const unsigned kept = TRAIT_ETCD_USER | (next->password.size == 0 ? TRAIT_NO_PASSWORD : 0) |
			      (next->digest.size == 0 ? TRAIT_NO_TOKEN : 0);

	if ((next->traits & TRAIT_EXPIRES) == 0)
		next->expires_ms = old->expires_ms;
	if (next->password.size == 0)
		next->password = old->password;
	next->traits |= (uint8_t)(old->traits & kept);
}

static enum err write_principal(struct run *r, const struct principal *old, const struct kv_principal *next)
{
	if (!run_ok(r, check_new_principal(r, old, next)))
		return r->error;
	buf_clear(&r->kv->scratch);
	principal_record_put(&r->kv->scratch, next);
	run_write(r, TABLE_ACCESS, next->name, buf_bytes(&r->kv->scratch));
	tell_principal(r, *next);
	return r->error;
}

static void void_rules_of(struct run *r, const struct principal *p, enum principal_fate fate)
{
	struct buf rows = { 0 };

	issuers_void_rules(principals_issuers(r->kv->principals), p->is.number, fate, r->index, &rows);
	/* An error stays in the run. */
	(void)access_write_rows(r, buf_bytes(&rows));
	buf_free(&rows);
}

/* Only the node that admits a write looks at the expiry, and one that lags would admit it by the later one. */
static bool brings_expiry_forward(
    const struct run *r, const struct kv_principal *old, const struct kv_principal *next)
{
	return r->kv->meta.level >= FEATURE_LEVEL_EARLIER_EXPIRY && old->digest.size > 0 &&
	       next->expires_ms != 0 && (old->expires_ms == 0 || next->expires_ms < old->expires_ms);
}

enum err step_put_principal(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct principal *old = principal_by_name(r->kv->principals, s->key);
	struct reader reader = reader_of(s->value);
	struct kv_principal next;

	said->count = old == NULL;
	kv_principal_get(&reader, &next);
	said->more = replaces_token(s, old, &next);
	if ((s->options & KV_TOKEN_ONLY) != 0) {
		if (old == NULL)
			return ERR_NO_PRINCIPAL;
		next.admin = old->is.admin;
		next.certificate = old->is.certificate;
		next.grants = old->is.grants;
		next.roles = old->is.roles;
	}
	next.name = s->key;
	next.number = next.written = r->index;
	next.generation = 1;
	if (old != NULL) {
		next.number = old->is.number;
		next.generation = old->is.generation +
				  (said->more || brings_expiry_forward(r, &old->is, &next) ||
				      (next.password.size > 0 && !keeps_password(r, old, next.password)) ||
				      !bytes_equal(next.certificate, old->is.certificate));
		next.digest = said->more ? next.digest : old->is.digest;
	}
	/* --reset-access leaves no other way to be that admin, and no expiry. */
	if (old != NULL && r->caller.principal != PRINCIPAL_NODE)
		keep_unnamed(&old->is, &next);
	else if (old != NULL)
		void_rules_of(r, old, PRINCIPAL_PROMOTED);
	if (principal_is_etcd_user(old) && next.generation != old->is.generation)
		run_ok(r, kv_end_etcd_jwts(r->kv, r->changes));
	if (removes_password(&next))
		next.password.size = 0;
	next.traits = (uint8_t)((next.traits & ~TRAIT_EXPIRES) | (next.expires_ms != 0 ? TRAIT_EXPIRES : 0));
	said->got_digest &= next.digest.size > 0;
	return write_principal(r, old, &next);
}

static enum err amend_principal(struct run *r, const struct principal *old, struct amendment *a)
{
	struct kv_principal next = old->is;
	const enum err e = amend_holder(a, &next);

	if (e != ERR_OK)
		return e;
	if (!users_grants_fit(next.grants))
		return budget_exceed(&r->budget, BOUND_GRANTS);
	if (next.roles.size > KV_PRINCIPAL_ROLE_BYTES_MAX)
		return budget_exceed(&r->budget, BOUND_ROLES);
	next.written = r->index;
	return write_principal(r, old, &next);
}

static enum err amend_role(struct run *r, struct kv_principal role, struct amendment *a)
{
	struct kv_step_result said = { 0 };
	const enum err e = amend_holder(a, &role);

	return e != ERR_OK
		   ? e
		   : step_edit_users(r,
			 &(struct kv_step){ .kind = STEP_PUT_ROLE, .key = role.name, .value = role.grants },
			 &said);
}

enum err step_amend_rights(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct kv_principal *role = role_by_name(r->kv->principals, s->key);
	const struct principal *p = principal_by_name(r->kv->principals, s->key);
	struct amendment a = { .adds = s->kind == STEP_ADD_RIGHTS };
	struct reader reader = reader_of(s->value);
	enum err e = ERR_OK;

	(void)said;
	kv_principal_get(&reader, &a.rights);
	if (s->number == HOLDER_ROLE)
		e = role != NULL ? amend_role(r, *role, &a) : ERR_NO_ROLE;
	else
		e = p != NULL ? amend_principal(r, p, &a) : ERR_NO_PRINCIPAL;
	amendment_fini(&a);
	return e;
}

enum err step_delete_principal(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct principal *p = principal_by_name(r->kv->principals, s->key);

	(void)said;
	if (p == NULL)
		return ERR_NO_PRINCIPAL;
	if (is_last_admin(r, p))
		return ERR_NO_ADMIN;
	run_delete(r, TABLE_ACCESS, s->key);
	void_rules_of(r, p, PRINCIPAL_DELETED);
	return r->error;
}

enum err step_set_access(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	bool on = s->number != 0;

	(void)said;
	if (on == (principals_enforced(r->kv->principals) != 0))
		return ERR_OK;
	if (on && !users_have_usable_admin(r->kv->principals, NULL, r->kv->meta.level))
		return ERR_NO_ADMIN;
	buf_clear(&r->kv->scratch);
	if (on)
		number_record_put(&r->kv->scratch, &(struct number_record){ r->index });
	run_write(r, TABLE_ACCESS, bytes_text(ACCESS_SWITCH_KEY), buf_bytes(&r->kv->scratch));
	return r->error;
}

enum err step_set_hash_secret(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct mark_record secret = { principals_enforced(r->kv->principals), s->value };

	(void)said;
	if (secret.index == 0 || principals_hash_secret(r->kv->principals).size > 0)
		return ERR_OK;
	buf_clear(&r->kv->scratch);
	mark_record_put(&r->kv->scratch, &secret);
	run_write(r, TABLE_ACCESS, bytes_text(ACCESS_HASH_SECRET_KEY), buf_bytes(&r->kv->scratch));
	return r->error;
}

enum err step_get_access(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	(void)s;
	said->enforced = principals_enforced(r->kv->principals) != 0;
	if (principals_revision(r->kv->principals) > 1)
		wire_put_u64(r->out, principals_revision(r->kv->principals));
	return ERR_OK;
}

enum err step_get_principal(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct principal *p = principal_by_name(r->kv->principals, s->key);

	(void)said;
	if (p == NULL)
		return ERR_NO_PRINCIPAL;
	tell_principal(r, p->is);
	return ERR_OK;
}

/* Access control may be off, and then the principal may be gone. */
enum err step_whoami(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct principal *p = principal_by_number(r->kv->principals, r->caller.principal);
	struct buf grants = { 0 };
	struct kv_principal caller;

	(void)s;
	if (p == NULL)
		p = principal_by_number(r->kv->principals, 0);
	caller = p->is;
	caller.admin = p->admin;
	/* A longer result is refused anyway. */
	reach_put_grants(p->reach, KV_LARGE_RESULT_BYTES_MAX, &grants);
	caller.grants = buf_bytes(&grants);
	said->enforced = principals_enforced(r->kv->principals) != 0;
	said->hides_authors = r->permit.hides_authors;
	tell_principal(r, caller);
	buf_free(&grants);
	return ERR_OK;
}

enum err access_write_rows(struct run *r, struct bytes rows)
{
	for (struct reader reader = reader_of(rows); reader.left > 0;) {
		const struct bytes key = wire_get_bytes(&reader);

		run_write(r, TABLE_ACCESS, key, wire_get_bytes(&reader));
	}
	return r->error;
}

enum err step_edit_users(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	struct buf rows = { 0 };
	enum err e = users_edit(r->kv->principals, s, r->index, r->kv->meta.level, &rows);

	if (e == ERR_TOO_LARGE)
		(void)budget_exceed(&r->budget, s->kind == STEP_ADD_USER ? BOUND_PRINCIPALS : BOUND_ROLES);
	/* etcd counts that edit too. */
	if (e == ERR_OK && s->kind == STEP_SET_PASSWORD &&
	    keeps_password(r, principal_by_name(r->kv->principals, s->key), s->value)) {
		buf_clear(&rows);
		users_put_number(&rows, ACCESS_REVISION_KEY, principals_revision(r->kv->principals) + 1);
	}
	if (e == ERR_OK)
		e = access_write_rows(r, buf_bytes(&rows));
	buf_free(&rows);
	if (s->kind == STEP_PUT_ROLE) {
		said->created = role_by_name(r->kv->principals, s->key) == NULL;
		tell_principal(r, (struct kv_principal){ .name = s->key, .grants = s->value });
	}
	return e;
}

enum err step_get_user(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct principal *caller = r->permit.limited;
	const struct principal *p = principal_by_name(r->kv->principals, s->key);
	struct buf roles = { 0 };
	struct kv_principal user;

	(void)said;
	if (caller != NULL && !bytes_equal(caller->is.name, s->key))
		return permit_admin(&r->permit);
	if (p == NULL || !kv_principal_is_user(&p->is))
		return ERR_NO_PRINCIPAL;
	user = p->is;
	users_put_shown_roles(r->kv->principals, &user, &roles);
	user.roles = buf_bytes(&roles);
	tell_principal(r, user);
	buf_free(&roles);
	return ERR_OK;
}

enum err step_get_role(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct kv_principal *role = role_by_name(r->kv->principals, s->key);
	const struct principal *owner = users_find_role_owner(r->kv->principals, s->key);
	const struct principal *caller = r->permit.limited;

	(void)said;
	if (caller != NULL && caller != owner && !kv_roles_have(caller->is.roles, s->key))
		return permit_admin(&r->permit);
	if (role == NULL && owner == NULL)
		return ERR_NO_ROLE;
	tell_principal(
	    r, role != NULL ? *role : (struct kv_principal){ .name = s->key, .grants = owner->is.grants });
	return ERR_OK;
}

enum err step_get_login(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	const struct principal *p = principal_by_name(r->kv->principals, s->key);
	struct kv_principal login = { 0 };

	if (principals_enforced(r->kv->principals) == 0 && s->number == 0)
		return ERR_OK;
	if ((principals_settings(r->kv->principals) & CLUSTER_REFUSE_PASSWORDS) != 0 && s->number == 0) {
		said->refuses_passwords = 1;
		login.traits = TRAIT_NO_PASSWORD;
	} else if (p != NULL) {
		said->stamp = p->stamp;
		login = (struct kv_principal){
			.number = p->is.number, .traits = p->is.traits, .password = p->is.password
		};
	}
	kv_principal_put(r->out, &login);
	return ERR_OK;
}

struct principal_page {
	struct run *run;
	struct kv_step_result *said;
	size_t limit, start;
};

static bool on_listed_principal(void *arg, struct bytes key, struct bytes record)
{
	struct principal_page *page = arg;
	struct run *r = page->run;
	struct kv_principal p;

	(void)key;
	page->said->more =
	    page->said->count == page->limit || r->out->size - page->start >= r->limits->page_bytes;
	if (page->said->more || !run_ok(r, principal_record_get(record, &p)))
		return false;
	tell_principal(r, p);
	page->said->count++;
	return true;
}

enum err step_list_principals(struct run *r, const struct kv_step *s, struct kv_step_result *said)
{
	struct principal_page page = { r, said, run_page_keys(r, s), r->out->size };
	struct range rest = { 0 };
	struct buf after = { 0 };

	if (s->kind == STEP_LIST_ROLES) {
		buf_append_text(&after, ACCESS_ROLE_PREFIX);
		rest.to = bytes_text(ACCESS_REVISION_KEY);
	} else if (bytes_compare(s->after, bytes_text(ACCESS_SWITCH_KEY)) < 0) {
		buf_append_text(&after, ACCESS_SWITCH_KEY);
	}
	buf_append(&after, s->after);
	rest = range_after(rest, buf_bytes(&after), false, &r->kv->page_start);
	run_ok(r, view_scan(r->view, TABLE_ACCESS, rest, false, on_listed_principal, &page));
	buf_free(&after);
	return r->error;
}
