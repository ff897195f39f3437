#include <stdlib.h>

#include "common/text/base64.h"
#include "worker/etcdfile/import_users.h"
#include "worker/etcdfile/release.h"
#include "worker/etcdfile/replay.h"
#include "worker/kv/access/users.h"
#include "worker/tls/bcrypt.h"

#define BCRYPT_COST 10

bool replay_edits_users(const Etcd__RaftRequest *q)
{
	return q->auth_enable || q->auth_disable || q->user_add || q->user_delete || q->user_password ||
	       q->user_grant || q->user_revoke || q->role_add || q->role_delete || q->role_grant ||
	       q->role_revoke;
}

static struct kv_step step_on_name(enum kv_step_kind kind, ProtobufCBinaryData name, struct bytes value)
{
	return (struct kv_step){
		.kind = (uint8_t)kind, .key = field_bytes(name), .value = value, .options = KV_IF_ABSENT
	};
}

/* etcd 3.4 logs the password itself. */
static struct bytes hash_logged_password(
    ProtobufCBinaryData plain, ProtobufCBinaryData hashed, bool needed, struct buf *room)
{
	char hash[BCRYPT_HASH_BYTES + 1], *password;

	if (hashed.len > 0 || (plain.len == 0 && !needed)) {
		text_base64_decode(field_bytes(hashed), room);
		return buf_bytes(room);
	}
	password = bytes_dup_text(field_bytes(plain));
	bcrypt_hash(password, BCRYPT_COST, hash);
	free(password);
	buf_append_text(room, hash);
	return buf_bytes(room);
}

static bool have_same_range(const struct kv_grant *a, const struct kv_grant *b)
{
	return bytes_equal(a->prefix, b->prefix) && bytes_equal(a->end, b->end);
}

/* Of the permissions that begin at the same key, etcd compares only the first. So a role may get a range twice, with both rights. */
static void add_logged_grant(struct bytes grants, const struct kv_grant *added, struct buf *to)
{
	bool is_placed = false, has_met_key = false;
	struct kv_grant g;

	for (struct reader r = reader_of(grants); kv_grant_get(&r, &g);) {
		const int order = bytes_compare(g.prefix, added->prefix);
		const bool replaces = !has_met_key && have_same_range(&g, added);

		if (!is_placed && (replaces || order > 0)) {
			kv_grant_put(to, added);
			is_placed = true;
		}
		if (!replaces)
			kv_grant_put(to, &g);
		has_met_key |= order >= 0;
	}
	if (!is_placed)
		kv_grant_put(to, added);
}

/* Finds the permissions of a role after a grant. False: etcd has refused it, or Holdfast cannot hold it. */
static bool grant_logged_permission(
    struct importer *im, struct bytes grants, const Etcd__Permission *p, struct buf *to)
{
	struct kv_grant added;

	if (p == NULL || !import_grant_of(p, &added))
		return false;
	if (added.realm == REALM_VOID && (im->checks >> CHECK_VOID_GRANTS & 1) != 0) {
		im->has_skipped_grants = true;
		return false;
	}
	add_logged_grant(grants, &added, to);
	return true;
}

/* Likewise. */
static bool revoke_logged_permission(struct bytes grants, const Etcd__RoleRequest *q, struct buf *to)
{
	const struct kv_grant named = { .prefix = field_bytes(q->key), .end = field_bytes(q->range_end) };
	struct kv_grant g;

	for (struct reader r = reader_of(grants); kv_grant_get(&r, &g);)
		if (!have_same_range(&g, &named))
			kv_grant_put(to, &g);
	return to->size < grants.size;
}

/* Returns a step that writes the whole role, or one without a name if nothing changes. */
static struct kv_step step_of_logged_permission(
    struct importer *im, const Etcd__RaftRequest *q, struct buf *room)
{
	const struct bytes name =
	    field_bytes(q->role_grant != NULL ? q->role_grant->name : q->role_revoke->role);
	const struct kv_principal *role = name.size > 0 ? role_by_name(im->principals, name) : NULL;
	const bool changes =
	    role != NULL &&
	    (q->role_grant != NULL ? grant_logged_permission(im, role->grants, q->role_grant->perm, room)
				   : revoke_logged_permission(role->grants, q->role_revoke, room));

	return (struct kv_step){
		.kind = STEP_PUT_ROLE, .key = changes ? name : bytes_of(NULL, 0), .value = buf_bytes(room)
	};
}

static struct kv_step step_of_logged_edit(struct importer *im, const Etcd__RaftRequest *q, struct buf *room)
{
	const Etcd__UserAddRequest *add = q->user_add;
	const Etcd__PasswordRequest *change = q->user_password;
	const struct bytes none = { NULL, 0 };

	if (add != NULL)
		return step_on_name(STEP_ADD_USER, add->name,
		    add->options != NULL && add->options->no_password
			? none
			: hash_logged_password(add->password, add->hashed_password, true, room));
	if (change != NULL)
		return step_on_name(STEP_SET_PASSWORD, change->name,
		    hash_logged_password(change->password, change->hashed_password, false, room));
	if (q->user_delete != NULL)
		return step_on_name(STEP_DELETE_USER, q->user_delete->name, none);
	if (q->user_grant != NULL)
		return step_on_name(STEP_GRANT_ROLE, q->user_grant->name, field_bytes(q->user_grant->role));
	if (q->user_revoke != NULL)
		return step_on_name(
		    STEP_REVOKE_ROLE, q->user_revoke->name, field_bytes(q->user_revoke->role));
	if (q->role_add != NULL)
		return step_on_name(STEP_PUT_ROLE, q->role_add->name, none);
	if (q->role_delete != NULL)
		return step_on_name(STEP_DELETE_ROLE, q->role_delete->role, none);
	if (q->role_grant != NULL || q->role_revoke != NULL)
		return step_of_logged_permission(im, q, room);
	return (struct kv_step){ .kind = STEP_SET_AUTH, .number = q->auth_enable != NULL };
}

static bool is_edit_applied(struct importer *im, const struct kv_step *s)
{
	if (s->key.size == 0)
		return s->kind == STEP_SET_AUTH;
	if (s->kind == STEP_ADD_USER || s->kind == STEP_SET_PASSWORD)
		return import_check_user(im, s->key, s->value);
	return s->kind == STEP_PUT_ROLE ? import_check_role(im, s->key) : users_edit_is_valid(s);
}

void replay_user_edit(struct importer *im, uint64_t index, const Etcd__RaftRequest *q)
{
	struct buf room = { 0 }, rows = { 0 };
	const struct kv_step s = step_of_logged_edit(im, q, &room);
	const enum err e = is_edit_applied(im, &s)
			       ? users_edit(im->principals, &s, index, FEATURE_LEVEL_ROLES, &rows)
			       : ERR_BAD_REQUEST;

	if (e == ERR_TOO_LARGE)
		work_fail(im->work, e, "its log has more users, roles or permissions than Holdfast supports");
	if (e == ERR_OK)
		import_access_rows(im, &rows);
	buf_free(&rows);
	buf_free(&room);
}
