#include "common/text/base64.h"
#include "common/text/text.h"
#include "worker/api/etcd/served.h"

/* The methods of Auth that change something. Each is one step (worker/kv/access/users.h). */

#define NO_VALUE bytes_of(NULL, 0)

static enum grpc_code ask_for_edit(
    struct unary_call *c, enum kv_step_kind kind, ProtobufCBinaryData name, struct bytes value)
{
	const bool of_role = kind >= STEP_PUT_ROLE, is_new = kind == STEP_ADD_USER || kind == STEP_PUT_ROLE;
	struct kv_step step = { .kind = (uint8_t)kind, .key = proto_bytes(name), .value = value };

	if (is_new && name.len == 0)
		return etcd_fail(&c->op->why, of_role ? ETCD_ROLE_EMPTY : ETCD_USER_EMPTY);
	if (is_new && (!kv_user_name_is_valid(step.key) || !text_is_utf8(step.key)))
		return etcd_fail_with(&c->op->why, GRPC_INVALID_ARGUMENT,
		    "a name is text of up to %d bytes without control characters, and begins with neither a "
		    "blank nor !",
		    KV_USER_NAME_BYTES_MAX);
	if (!kv_user_name_is_valid(step.key))
		return etcd_fail(&c->op->why, of_role ? ETCD_NO_ROLE : ETCD_NO_USER);
	if (kind == STEP_PUT_ROLE) {
		step.flags = KV_EXTENDED;
		step.options = KV_IF_ABSENT;
	}
	operation_of_step(c->op, REQUEST_WRITE, &step);
	return GRPC_OK;
}

/* --- users --- */

static enum grpc_code render_user_edit(struct unary_call *c, const struct answer *a)
{
	if (a->error != ERR_OK)
		return etcd_fail(
		    &c->op->why, a->error == ERR_NAME_IN_USE ? ETCD_USER_EXISTS : ETCD_ROLE_NOT_GRANTED);
	unary_put_header(c, a->result.revision);
	return GRPC_OK;
}

/* `hashed` counts if `plain` is empty. If both are, a new user gets the empty password, and an old one loses its own. */
static enum grpc_code ask_with_password(struct unary_call *c, enum kv_step_kind kind,
    ProtobufCBinaryData name, ProtobufCBinaryData plain, ProtobufCBinaryData hashed)
{
	struct buf hash = { 0 };
	enum grpc_code code;

	if (plain.len > 0 || (hashed.len == 0 && kind == STEP_ADD_USER)) {
		if (operation_take_password(c->op, proto_bytes(plain)) != ERR_OK)
			return etcd_fail_with(
			    &c->op->why, GRPC_INVALID_ARGUMENT, "%s", buf_text(&c->op->why));
		return ask_for_edit(c, kind, name, bytes_text(OPERATION_HASH_PLACEHOLDER));
	}
	if (hashed.len == 0 ||
	    (text_base64_decode(proto_bytes(hashed), &hash) && kv_password_hash_is_valid(buf_bytes(&hash))))
		code = ask_for_edit(c, kind, name, buf_bytes(&hash));
	else
		code = etcd_fail_with(&c->op->why, GRPC_INVALID_ARGUMENT,
		    "hashedPassword must be bcrypt in base64, with a cost of up to %d", KV_BCRYPT_COST_MAX);
	buf_free(&hash);
	return code;
}

static enum grpc_code parse_user_add(struct unary_call *c, const void *request)
{
	const Etcd__UserAddRequest *q = request;

	if (q->options != NULL && q->options->no_password)
		return ask_for_edit(c, STEP_ADD_USER, q->name, NO_VALUE);
	return ask_with_password(c, STEP_ADD_USER, q->name, q->password, q->hashed_password);
}

const struct unary etcd_user_add = { &etcd__user_add_request__descriptor, parse_user_add, render_user_edit,
	{ ERR_NAME_IN_USE } };

static enum grpc_code parse_user_password(struct unary_call *c, const void *request)
{
	const Etcd__PasswordRequest *q = request;

	return ask_with_password(c, STEP_SET_PASSWORD, q->name, q->password, q->hashed_password);
}

const struct unary etcd_user_password = { &etcd__password_request__descriptor, parse_user_password,
	render_user_edit, { ERR_OK } };

static enum grpc_code parse_user_delete(struct unary_call *c, const void *request)
{
	const Etcd__NameRequest *q = request;

	return ask_for_edit(c, STEP_DELETE_USER, q->name, NO_VALUE);
}

const struct unary etcd_user_delete = { &etcd__name_request__descriptor, parse_user_delete, render_user_edit,
	{ ERR_OK } };

static enum grpc_code parse_user_grant(struct unary_call *c, const void *request)
{
	const Etcd__GrantRoleRequest *q = request;

	return ask_for_edit(c, STEP_GRANT_ROLE, q->user, proto_bytes(q->role));
}

const struct unary etcd_user_grant = { &etcd__grant_role_request__descriptor, parse_user_grant,
	render_user_edit, { ERR_OK } };

static enum grpc_code parse_user_revoke(struct unary_call *c, const void *request)
{
	const Etcd__NameRequest *q = request;

	return ask_for_edit(c, STEP_REVOKE_ROLE, q->name, proto_bytes(q->role));
}

const struct unary etcd_user_revoke = { &etcd__name_request__descriptor, parse_user_revoke, render_user_edit,
	{ ERR_NOT_GRANTED } };

/* --- roles --- */

static enum grpc_code render_role_edit(struct unary_call *c, const struct answer *a)
{
	if (a->error == ERR_BAD_REQUEST)
		return etcd_fail(&c->op->why, ETCD_AUTH_MANAGEMENT);
	if (a->error != ERR_OK)
		return etcd_fail(
		    &c->op->why, a->error == ERR_NAME_IN_USE ? ETCD_ROLE_EXISTS : ETCD_RANGE_NOT_GRANTED);
	return render_user_edit(c, a);
}

static enum grpc_code ask_with_grant(
    struct unary_call *c, enum kv_step_kind kind, ProtobufCBinaryData role, const Etcd__Permission *p)
{
	struct buf grant = { 0 };
	enum grpc_code code;

	if (p == NULL)
		return etcd_fail(&c->op->why, ETCD_NO_PERMISSION);
	if ((uint32_t)p->perm_type >= (RIGHT_READ | RIGHT_WRITE))
		return etcd_fail(&c->op->why, ETCD_AUTH_MANAGEMENT);
	kv_grant_put(&grant, &(struct kv_grant){ REALM_KEYS, (uint8_t)(p->perm_type + 1), proto_bytes(p->key),
				 true, proto_bytes(p->range_end) });
	code = ask_for_edit(c, kind, role, buf_bytes(&grant));
	buf_free(&grant);
	return code;
}

static enum grpc_code parse_role_add(struct unary_call *c, const void *request)
{
	const Etcd__NameRequest *q = request;

	return ask_for_edit(c, STEP_PUT_ROLE, q->name, NO_VALUE);
}

const struct unary etcd_role_add = { &etcd__name_request__descriptor, parse_role_add, render_role_edit,
	{ ERR_NAME_IN_USE } };

static enum grpc_code parse_role_delete(struct unary_call *c, const void *request)
{
	const Etcd__RoleRequest *q = request;

	return ask_for_edit(c, STEP_DELETE_ROLE, q->role, NO_VALUE);
}

const struct unary etcd_role_delete = { &etcd__role_request__descriptor, parse_role_delete, render_role_edit,
	{ ERR_OK } };

static enum grpc_code parse_role_grant(struct unary_call *c, const void *request)
{
	const Etcd__GrantPermissionRequest *q = request;

	return ask_with_grant(c, STEP_ADD_GRANT, q->name, q->perm);
}

const struct unary etcd_role_grant = { &etcd__grant_permission_request__descriptor, parse_role_grant,
	render_role_edit, { ERR_BAD_REQUEST } };

static enum grpc_code parse_role_revoke(struct unary_call *c, const void *request)
{
	const Etcd__RoleRequest *q = request;

	return ask_with_grant(
	    c, STEP_REMOVE_GRANT, q->role, &(Etcd__Permission){ .key = q->key, .range_end = q->range_end });
}

const struct unary etcd_role_revoke = { &etcd__role_request__descriptor, parse_role_revoke, render_role_edit,
	{ ERR_NOT_GRANTED } };

/* --- the switch --- */

static enum grpc_code ask_to_switch(struct unary_call *c, bool on)
{
	operation_of_step(c->op, REQUEST_WRITE,
	    &(struct kv_step){ .kind = STEP_SET_AUTH, .flags = KV_EXTENDED, .number = on });
	return GRPC_OK;
}

static enum grpc_code render_auth_switch(struct unary_call *c, const struct answer *a)
{
	if (a->error != ERR_OK)
		return etcd_fail(
		    &c->op->why, a->error == ERR_NO_PRINCIPAL ? ETCD_NO_ROOT_USER : ETCD_NO_ROOT_ROLE);
	return render_user_edit(c, a);
}

static enum grpc_code parse_auth_enable(struct unary_call *c, const void *request)
{
	(void)request;
	return ask_to_switch(c, true);
}

const struct unary etcd_auth_enable = { &etcd__empty__descriptor, parse_auth_enable, render_auth_switch,
	{ ERR_NO_PRINCIPAL, ERR_NO_ADMIN } };

static enum grpc_code parse_auth_disable(struct unary_call *c, const void *request)
{
	(void)request;
	return ask_to_switch(c, false);
}

const struct unary etcd_auth_disable = { &etcd__empty__descriptor, parse_auth_disable, render_auth_switch,
	{ ERR_OK } };
