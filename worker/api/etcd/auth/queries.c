#include <stdlib.h>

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
	/* As in etcd 3.7, so that a client can learn whether it must log in. */
	c->op->as_node = true;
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

static void put_permission(struct buf *out, unsigned rights, struct bytes key, struct bytes end)
{
	Etcd__PermissionsResponse part = ETCD__PERMISSIONS_RESPONSE__INIT;
	Etcd__Permission item = ETCD__PERMISSION__INIT, *list = &item;

	item.perm_type = (int32_t)rights - 1;
	item.key = proto_data(key);
	item.range_end = proto_data(end);
	part.n_perm = 1;
	part.perm = &list;
	proto_pack(out, &part.base);
}

static enum grpc_code render_role_get(struct unary_call *c, const struct answer *a)
{
	const struct kv_principal role = principal_of_answer(a);
	struct buf room = { 0 };
	struct kv_grant g;

	unary_put_header(c, a->result.revision);
	/* It may do everything, whatever it was granted. */
	if (bytes_equal(role.name, bytes_text(KV_ROOT))) {
		put_permission(c->out, RIGHT_READ | RIGHT_WRITE, bytes_text(""), bytes_of("", 1));
		return GRPC_OK;
	}
	for (struct reader r = reader_of(role.grants); kv_grant_get(&r, &g);) {
		g = kv_grant_with_end(g, &room);
		if (g.realm == REALM_KEYS)
			put_permission(c->out, g.rights, g.prefix, g.end);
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

/* Asks for the page after the one that ends with this name, or ends the response. */
static enum grpc_code continue_name_list(struct unary_call *c, const struct answer *a, struct bytes last)
{
	const struct kv_step_result page = unary_first_step(a);

	if (page.more)
		return ask_about_access(c, (struct kv_step){ .kind = page.kind, .after = last });
	unary_put_header(c, a->result.revision);
	return GRPC_OK;
}

static enum grpc_code render_user_page(struct unary_call *c, const struct answer *a)
{
	struct kv_principal p = { 0 };

	for (struct reader r = reader_of(unary_first_step(a).records);
	    r.left > 0 && kv_principal_get(&r, &p);)
		if (kv_principal_is_user(&p))
			put_listed_name(c->out, p.name);
	return continue_name_list(c, a, p.name);
}

static enum grpc_code parse_user_list(struct unary_call *c, const void *request)
{
	(void)request;
	return ask_about_access(c, (struct kv_step){ .kind = STEP_LIST_PRINCIPALS });
}

const struct unary etcd_user_list = { &etcd__empty__descriptor, parse_user_list, render_user_page,
	{ ERR_OK } };

/* RoleList reads the principals first, and then merges their own roles (worker/kv/format/principal.h) with the stored ones. */
struct own_roles {
	struct buf owners; /* their names in order, each as wire bytes */
	struct reader rest; /* of those */
	struct buf next; /* the name of the role that is listed next; empty: there is none */
};

static void free_own_roles(void *state)
{
	struct own_roles *own = state;

	buf_free(&own->owners);
	buf_free(&own->next);
	free(own);
}

static void take_next_owner(struct own_roles *own)
{
	buf_clear(&own->next);
	if (own->rest.left == 0)
		return;
	buf_append_text(&own->next, KV_OWN_ROLE_PREFIX);
	buf_append(&own->next, wire_get_bytes(&own->rest));
}

static enum grpc_code collect_role_owners(struct unary_call *c, const struct answer *a)
{
	const struct kv_step_result page = unary_first_step(a);
	struct own_roles *own = c->state;
	struct kv_principal p = { 0 };

	for (struct reader r = reader_of(page.records); r.left > 0 && kv_principal_get(&r, &p);)
		if (kv_principal_has_own_role(&p))
			wire_put_bytes(&own->owners, p.name);
	c->held = own->owners.size;
	if (page.more)
		return continue_name_list(c, a, p.name);
	own->rest = reader_of(buf_bytes(&own->owners));
	take_next_owner(own);
	return ask_about_access(c, (struct kv_step){ .kind = STEP_LIST_ROLES });
}

/* A "+" keeps the order, because it sorts before all characters of a principal's name. */
static enum grpc_code render_role_page(struct unary_call *c, const struct answer *a)
{
	const struct kv_step_result page = unary_first_step(a);
	struct own_roles *own = c->state;
	struct kv_principal role = { 0 };

	if (page.kind == STEP_LIST_PRINCIPALS)
		return collect_role_owners(c, a);
	for (struct reader r = reader_of(page.records); r.left > 0 && kv_principal_get(&r, &role);) {
		for (; own->next.size > 0 && bytes_compare(buf_bytes(&own->next), role.name) < 0;
		    take_next_owner(own))
			put_listed_name(c->out, buf_bytes(&own->next));
		if (bytes_equal(buf_bytes(&own->next), role.name))
			buf_append_text(&own->next, "+");
		put_listed_name(c->out, role.name);
	}
	for (; !page.more && own->next.size > 0; take_next_owner(own))
		put_listed_name(c->out, buf_bytes(&own->next));
	return continue_name_list(c, a, role.name);
}

static enum grpc_code parse_role_list(struct unary_call *c, const void *request)
{
	c->state = xcalloc(1, sizeof(struct own_roles));
	c->free_state = free_own_roles;
	return parse_user_list(c, request);
}

const struct unary etcd_role_list = { &etcd__empty__descriptor, parse_role_list, render_role_page,
	{ ERR_OK } };
