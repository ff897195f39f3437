#include "worker/api/etcd/served.h"

/* The methods of Auth that only read. */

static enum grpc_code ask_about_access(struct unary_call *c, struct kv_step step)
{
	if ((step.kind == STEP_GET_USER || step.kind == STEP_GET_ROLE) && !kv_user_name_is_valid(step.key))
		return etcd_fail(&c->op->why, step.kind == STEP_GET_USER ? ETCD_NO_USER : ETCD_NO_ROLE);
	operation_of_step(c->op, REQUEST_READ, &step);
	c->asks = true;
	return GRPC_OK;
}

static struct kv_principal principal_of_answer(const struct answer *a)
{
	struct reader r = reader_of(unary_first_step(a).records);
	struct kv_principal p;

	kv_principal_get(&r, &p);
	return p;
}

/* Appends to a UsersResponse or a RolesResponse. */
static void put_listed_name(struct buf *out, struct bytes name)
{
	proto_begin_field(out, 2, name.size);
	buf_append(out, name);
}

static enum grpc_code render_auth_status(struct unary_call *c, const struct answer *a)
{
	Etcd__AuthStatusResponse response = ETCD__AUTH_STATUS_RESPONSE__INIT;
	const struct kv_step_result step = unary_first_step(a);
	struct reader r = reader_of(step.records);

	response.enabled = step.enforced != 0;
	response.auth_revision = r.left > 0 ? wire_get_u64(&r) : 1;
	unary_put_header(c, a->result.revision);
	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

static enum grpc_code parse_auth_status(struct unary_call *c, const void *request)
{
	(void)request;
	return ask_about_access(c, (struct kv_step){ .kind = STEP_GET_ACCESS });
}

const struct unary etcd_auth_status = { &etcd__empty__descriptor, parse_auth_status, render_auth_status,
	{ ERR_OK } };

static enum grpc_code render_user_get(struct unary_call *c, const struct answer *a)
{
	unary_put_header(c, a->result.revision);
	for (struct reader r = reader_of(principal_of_answer(a).roles); r.left > 0 && !r.bad;)
		put_listed_name(c->out, wire_get_bytes(&r));
	return GRPC_OK;
}

static enum grpc_code parse_user_get(struct unary_call *c, const void *request)
{
	const Etcd__NameRequest *q = request;

	return ask_about_access(c, (struct kv_step){ .kind = STEP_GET_USER, .key = proto_bytes(q->name) });
}

const struct unary etcd_user_get = { &etcd__name_request__descriptor, parse_user_get, render_user_get,
	{ ERR_OK } };

static enum grpc_code render_role_get(struct unary_call *c, const struct answer *a)
{
	struct buf room = { 0 };
	struct kv_grant g;

	unary_put_header(c, a->result.revision);
	for (struct reader r = reader_of(principal_of_answer(a).grants); kv_grant_get(&r, &g);) {
		Etcd__PermissionsResponse part = ETCD__PERMISSIONS_RESPONSE__INIT;
		Etcd__Permission item = ETCD__PERMISSION__INIT, *list = &item;

		g = kv_grant_with_end(g, &room);
		item.perm_type = g.rights - 1;
		item.key = proto_data(g.prefix);
		item.range_end = proto_data(g.end);
		part.n_perm = g.realm == REALM_KEYS;
		part.perm = &list;
		proto_pack(c->out, &part.base);
	}
	buf_free(&room);
	return GRPC_OK;
}

static enum grpc_code parse_role_get(struct unary_call *c, const void *request)
{
	const Etcd__RoleRequest *q = request;

	return ask_about_access(c, (struct kv_step){ .kind = STEP_GET_ROLE, .key = proto_bytes(q->role) });
}

const struct unary etcd_role_get = { &etcd__role_request__descriptor, parse_role_get, render_role_get,
	{ ERR_OK } };

static enum grpc_code render_name_page(struct unary_call *c, const struct answer *a)
{
	const struct kv_step_result page = unary_first_step(a);
	struct kv_principal p = { 0 };

	for (struct reader r = reader_of(page.records); r.left > 0 && kv_principal_get(&r, &p);)
		if (page.kind == STEP_LIST_ROLES || p.number != 0)
			put_listed_name(c->out, p.name);
	if (page.more)
		return ask_about_access(c, (struct kv_step){ .kind = page.kind, .after = p.name });
	unary_put_header(c, a->result.revision);
	return GRPC_OK;
}

static enum grpc_code parse_user_list(struct unary_call *c, const void *request)
{
	(void)request;
	return ask_about_access(c, (struct kv_step){ .kind = STEP_LIST_PRINCIPALS });
}

const struct unary etcd_user_list = { &etcd__empty__descriptor, parse_user_list, render_name_page,
	{ ERR_OK } };

static enum grpc_code parse_role_list(struct unary_call *c, const void *request)
{
	(void)request;
	return ask_about_access(c, (struct kv_step){ .kind = STEP_LIST_ROLES });
}

const struct unary etcd_role_list = { &etcd__empty__descriptor, parse_role_list, render_name_page,
	{ ERR_OK } };
