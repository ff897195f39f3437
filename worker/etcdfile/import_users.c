#include "worker/etcdfile/import_users.h"

#include <sys/param.h>

#include "common/text/text.h"
#include "worker/etcdfile/schema.h"
#include "worker/kv/access/users.h"

/* Any other principal has the index of an entry as its number, and etcd may have more users than revisions. */
#define FIRST_NUMBER (UINT64_C(1) << 62)
#define SHOWN(name) (int)MIN((name).size, 100), (name).size > 0 ? (const char *)(name).data : ""

void import_access_rows(struct importer *im, struct buf *rows)
{
	if (im->work->error == ERR_OK)
		work_ok(im->work, principals_take_rows(im->principals, buf_bytes(rows)));
	buf_free(rows);
}

bool import_check_role(struct importer *im, struct bytes name)
{
	return (kv_user_name_is_valid(name) && text_is_utf8(name)) ||
	       work_fail(im->work, ERR_TOO_LARGE,
		   "the user or role name \"%.*s\" is not valid text of up to %d bytes, or begins with a "
		   "space or !; replace it in etcd",
		   SHOWN(name), KV_USER_NAME_BYTES_MAX);
}

bool import_check_user(struct importer *im, struct bytes name, struct bytes hash)
{
	if (bytes_equal(name, bytes_text(KV_ANONYMOUS)))
		return work_fail(im->work, ERR_TOO_LARGE,
		    "it has a user " KV_ANONYMOUS ", which in Holdfast means everybody; replace it in etcd");
	if (hash.size > 0 && !kv_password_hash_is_valid(hash))
		return work_fail(im->work, ERR_TOO_LARGE,
		    "the password of %.*s is not a bcrypt hash with a cost of up to %d; change it in etcd",
		    SHOWN(name), KV_BCRYPT_COST_MAX);
	return import_check_role(im, name);
}

bool import_grant_of(const Etcd__Permission *p, struct kv_grant *g)
{
	*g = (struct kv_grant){ REALM_KEYS, (uint8_t)((uint32_t)p->perm_type + 1), field_bytes(p->key), true,
		field_bytes(p->range_end) };
	if (!users_grant_is_valid(g))
		g->realm = REALM_VOID;
	return (uint32_t)p->perm_type < (RIGHT_READ | RIGHT_WRITE) && g->prefix.size <= KV_KEY_BYTES_MAX &&
	       g->end.size <= KV_KEY_BYTES_MAX + 1;
}

static void put_stored_grants(const Etcd__StoredRole *role, struct buf *grants)
{
	struct kv_grant g;

	for (size_t i = 0; i < role->n_permissions; i++)
		if (import_grant_of(role->permissions[i], &g))
			kv_grant_put(grants, &g);
}

static void on_role_row(void *arg, struct bytes name, struct bytes value)
{
	struct importer *im = arg;
	Etcd__StoredRole *role = message_unpack(im->work, &etcd__stored_role__descriptor, value);
	struct buf grants = { 0 }, rows = { 0 };

	if (role != NULL && import_check_role(im, name))
		put_stored_grants(role, &grants);
	if (grants.size > KV_ROLE_GRANT_BYTES_MAX)
		work_fail(im->work, ERR_TOO_LARGE,
		    "the role %.*s has more than %zu bytes of permissions; split it in etcd", SHOWN(name),
		    KV_ROLE_GRANT_BYTES_MAX);
	users_put_role(&rows, &(struct kv_principal){ .name = name, .grants = buf_bytes(&grants) });
	import_access_rows(im, &rows);
	buf_free(&grants);
	message_free(role);
}

static void put_stored_roles(
    struct importer *im, struct bytes name, const Etcd__StoredUser *user, struct buf *roles)
{
	for (size_t i = 0; i < user->n_roles && import_check_role(im, field_bytes(user->roles[i])); i++) {
		wire_put_bytes(roles, field_bytes(user->roles[i]));
		if (i > 0 && bytes_compare(field_bytes(user->roles[i - 1]), field_bytes(user->roles[i])) >= 0)
			work_fail(im->work, ERR_DAMAGED, "the roles of the user %.*s are out of order",
			    SHOWN(name));
	}
	if (roles->size > KV_PRINCIPAL_ROLE_BYTES_MAX)
		work_fail(im->work, ERR_TOO_LARGE, "the role names of %.*s total more than %zu bytes",
		    SHOWN(name), KV_PRINCIPAL_ROLE_BYTES_MAX);
}

static void on_user_row(void *arg, struct bytes name, struct bytes value)
{
	struct importer *im = arg;
	Etcd__StoredUser *user = message_unpack(im->work, &etcd__stored_user__descriptor, value);
	struct kv_principal p = { .name = name,
		.number = FIRST_NUMBER + principals_count(im->principals),
		.traits = TRAIT_ETCD_USER };
	struct buf roles = { 0 }, rows = { 0 };

	if (user == NULL)
		return;
	if (user->options != NULL && user->options->no_password)
		p.traits |= TRAIT_NO_PASSWORD;
	else
		p.password = field_bytes(user->password);
	import_check_user(im, name, p.password);
	put_stored_roles(im, name, user, &roles);
	p.roles = buf_bytes(&roles);
	users_put_principal(&rows, &p);
	import_access_rows(im, &rows);
	buf_free(&roles);
	message_free(user);
}

static void on_auth_row(void *arg, struct bytes key, struct bytes value)
{
	struct buf rows = { 0 };

	if (bytes_equal(key, bytes_text(AUTH_ENABLED)))
		users_put_number(&rows, ACCESS_SWITCH_KEY, !bytes_equal(value, bytes_of("", 1)));
	else if (bytes_equal(key, bytes_text(AUTH_REVISION)))
		users_put_number(&rows, ACCESS_REVISION_KEY, big_endian_of(value));
	import_access_rows(arg, &rows);
}

bool import_users(struct importer *im, const struct bolt *db)
{
	im->principals = principals_new();
	return bolt_walk(db, bucket_names[BUCKET_AUTH], on_auth_row, im) &&
	       bolt_walk(db, bucket_names[BUCKET_ROLES], on_role_row, im) &&
	       bolt_walk(db, bucket_names[BUCKET_USERS], on_user_row, im);
}

static void put_imported_role(struct buf *rows, const struct kv_principal *role)
{
	struct buf grants = { 0 };
	struct kv_grant g;

	for (struct reader r = reader_of(role->grants); kv_grant_get(&r, &g);)
		if (g.realm != REALM_VOID)
			kv_grant_put(&grants, &g);
	users_put_role(
	    rows, &(struct kv_principal){ .name = role->name, .written = 1, .grants = buf_bytes(&grants) });
	buf_free(&grants);
}

/* The indexes of etcd's log mean nothing in the new one. */
bool import_write_users(struct importer *im, bool enforced)
{
	uint64_t number = FIRST_NUMBER;
	struct buf rows = { 0 };

	for (const struct kv_principal *role = NULL; (role = role_next(im->principals, role)) != NULL;)
		put_imported_role(&rows, role);
	for (const struct principal *p = principals_first(im->principals); p != NULL; p = p->by_name.next) {
		struct kv_principal user = p->is;

		user.number = number++;
		user.generation = user.written = 1;
		users_put_principal(&rows, &user);
	}
	if (rows.size > 0 || enforced) {
		users_put_number(&rows, ACCESS_SWITCH_KEY, enforced);
		users_put_number(&rows, ACCESS_REVISION_KEY, principals_revision(im->principals));
	}
	if (im->settings != 0)
		users_put_number(&rows, ACCESS_SETTINGS_KEY, im->settings);
	for (struct reader r = reader_of(buf_bytes(&rows)); r.left > 0 && im->work->error == ERR_OK;) {
		const struct bytes key = wire_get_bytes(&r);

		work_ok(im->work, builder_set(im->builder, TABLE_ACCESS, key, wire_get_bytes(&r)));
	}
	buf_free(&rows);
	return im->work->error == ERR_OK;
}
