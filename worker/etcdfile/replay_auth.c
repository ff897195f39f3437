#include <stdlib.h>

#include "common/text/base64.h"
#include "worker/etcdfile/import_users.h"
#include "worker/etcdfile/replay.h"
#include "worker/kv/access/users.h"
#include "worker/tls/bcrypt.h"

#define BCRYPT_COST 10

static const struct principal *find_logged_user(const struct importer *im, const Etcd__RequestHeader *who)
{
	return who != NULL && who->user.len > 0 ? principal_by_name(im->principals, field_bytes(who->user))
						: NULL;
}

bool replay_is_admin(const struct importer *im, const Etcd__RequestHeader *who)
{
	const struct principal *p = find_logged_user(im, who);

	return principals_enforced(im->principals) == 0 || (p != NULL && p->admin);
}

bool replay_permits(const struct importer *im, const Etcd__RequestHeader *who, enum kv_right right,
    ProtobufCBinaryData key, ProtobufCBinaryData end)
{
	const struct kv_grant asked = {
		.prefix = field_bytes(key), .has_end = true, .end = field_bytes(end)
	};
	const struct principal *p = find_logged_user(im, who);
	struct buf room = { 0 };
	bool covered;

	if (principals_enforced(im->principals) == 0)
		return true;
	/* Even root is refused if any user or role has changed since the request was taken. */
	if (p == NULL || who->auth_revision < principals_revision(im->principals))
		return false;
	covered = p->admin || coverage_has_all(&(right == RIGHT_READ ? p->reads : p->writes)[REALM_KEYS],
				  coverage_range_of(&asked, &room));
	buf_free(&room);
	return covered;
}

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

static struct bytes encode_logged_grant(const Etcd__Permission *p, struct buf *room)
{
	if (p != NULL && (uint32_t)p->perm_type < (RIGHT_READ | RIGHT_WRITE))
		kv_grant_put(room, &(struct kv_grant){ REALM_KEYS, (uint8_t)(p->perm_type + 1),
				       field_bytes(p->key), true, field_bytes(p->range_end) });
	return buf_bytes(room);
}

static struct kv_step step_of_logged_edit(const Etcd__RaftRequest *q, struct buf *room)
{
	const Etcd__UserAddRequest *add = q->user_add;
	const Etcd__PasswordRequest *change = q->user_password;
	const Etcd__RoleRequest *revoke = q->role_revoke;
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
	if (q->role_grant != NULL)
		return step_on_name(
		    STEP_ADD_GRANT, q->role_grant->name, encode_logged_grant(q->role_grant->perm, room));
	if (revoke != NULL)
		return step_on_name(STEP_REMOVE_GRANT, revoke->role,
		    encode_logged_grant(
			&(Etcd__Permission){ .key = revoke->key, .range_end = revoke->range_end }, room));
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
	const struct kv_step s = step_of_logged_edit(q, &room);
	const enum err e =
	    is_edit_applied(im, &s) ? users_edit(im->principals, &s, index, &rows) : ERR_BAD_REQUEST;

	if (e == ERR_TOO_LARGE)
		work_fail(im->work, e, "its log has more users, roles or permissions than Holdfast takes");
	if (e == ERR_OK)
		import_access_rows(im, &rows);
	buf_free(&rows);
	buf_free(&room);
}
