#include "worker/api/native/grants.h"

#include "worker/api/native/result.h"

/* Returns 0 for anything but an array of rights. */
static uint8_t rights_of_json(json_t *allow)
{
	uint8_t rights = 0;

	for (size_t i = 0; i < json_array_size(allow); i++) {
		if (field_is(json_array_get(allow, i), "read"))
			rights |= RIGHT_READ;
		else if (field_is(json_array_get(allow, i), "write"))
			rights |= RIGHT_WRITE;
		else
			return 0;
	}
	return rights;
}

static bool has_bound(json_t *object, const char *name, const char *name64)
{
	return json_object_get(object, name) != NULL || json_object_get(object, name64) != NULL;
}

static enum err take_granted_keys(struct operation *op, json_t *object, struct kv_grant *g)
{
	const bool prefix = has_bound(object, "prefix", "prefix64"), key = has_bound(object, "key", "key64"),
		   from = has_bound(object, "from", "from64");
	enum err e;

	/* A forgotten prefix must not grant everything. */
	if (!prefix && !key && !from)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "it needs a prefix; an empty one covers everything");
	if (prefix + key + from > 1 || (!from && has_bound(object, "to", "to64")))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "it takes either prefix, or key, or from and to");
	if ((e = field_bound(op, object,
		 prefix ? "prefix"
		 : key  ? "key"
			: "from",
		 &op->to)) != ERR_OK ||
	    (e = field_bound(op, object, "to", &op->separator)) != ERR_OK)
		return e;
	*g = (struct kv_grant){
		.prefix = buf_bytes(&op->to), .has_end = !prefix, .end = buf_bytes(&op->separator)
	};
	if (from && g->prefix.size == 0)
		g->prefix = bytes_of("", 1);
	if ((key && g->prefix.size == 0) || (g->end.size > 0 && bytes_compare(g->prefix, g->end) >= 0))
		return operation_refuse(op, ERR_BAD_REQUEST, "it covers no key");
	if (from && g->end.size == 0)
		g->end = bytes_of("", 1);
	return ERR_OK;
}

static enum err take_one_grant(struct operation *op, json_t *object, struct kv_grant *g)
{
	json_t *on = json_object_get(object, "on");
	enum err e;

	if ((e = field_check_names(
		 op, object, "prefix, prefix64, key, key64, from, from64, to, to64, on, allow")) != ERR_OK ||
	    (e = take_granted_keys(op, object, g)) != ERR_OK)
		return e;
	g->realm = field_is(on, "locks") ? REALM_LOCKS : REALM_KEYS;
	g->rights = rights_of_json(json_object_get(object, "allow"));
	if (on != NULL && g->realm != REALM_LOCKS && !field_is(on, "keys"))
		return operation_refuse(op, ERR_BAD_REQUEST, "on must be keys or locks");
	if (g->rights == 0)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "allow must be an array with read, write, or both");
	return ERR_OK;
}

enum err grants_take(struct operation *op, json_t *array, bool of_role, struct buf *to)
{
	size_t count = json_array_size(array), bytes = 0;
	struct kv_grant g = { 0 };
	enum err e;

	if (array != NULL && !json_is_array(array))
		return operation_refuse(op, ERR_BAD_REQUEST, "grants must be an array");
	if (count > KV_GRANTS_MAX && !of_role)
		return operation_refuse(
		    op, ERR_TOO_LARGE, "it has %zu grants, the limit is %d", count, KV_GRANTS_MAX);
	for (size_t i = 0; i < count; i++) {
		if ((e = take_one_grant(op, json_array_get(array, i), &g)) != ERR_OK)
			return operation_refuse(op, e, "grants[%zu]: %s", i, buf_text(&op->why));
		bytes += g.prefix.size + g.end.size;
		kv_grant_put(to, &g);
	}
	if (bytes > KV_GRANT_BYTES_MAX && !of_role)
		return operation_refuse(op, ERR_TOO_LARGE,
		    "the prefixes have %zu bytes together, the limit is %d", bytes, KV_GRANT_BYTES_MAX);
	return ERR_OK;
}

/* etcd's clients give a prefix as a range. */
static void put_granted_keys(struct buf *to, const struct kv_grant *g)
{
	const bool is_all = kv_end_is_open(g->prefix) && kv_end_is_open(g->end);
	struct buf room = { 0 };

	if (!g->has_end || is_all ||
	    bytes_equal(g->end, kv_grant_with_end((struct kv_grant){ .prefix = g->prefix }, &room).end)) {
		native_put_bytes(to, "prefix", is_all ? bytes_text("") : g->prefix);
	} else if (g->end.size == 0) {
		native_put_bytes(to, "key", g->prefix);
	} else {
		native_put_bytes(to, "from", g->prefix);
		buf_append_text(to, ",");
		native_put_bytes(to, "to", kv_end_is_open(g->end) ? bytes_text("") : g->end);
	}
	buf_free(&room);
}

bool grants_put_json(struct buf *to, struct bytes grants)
{
	struct reader r = reader_of(grants);
	struct kv_grant g;

	buf_append_text(to, "[");
	for (size_t i = 0; r.left > 0 && kv_grant_get(&r, &g); i++) {
		const char *allow = g.rights == RIGHT_READ    ? "\"read\""
				    : g.rights == RIGHT_WRITE ? "\"write\""
							      : "\"read\",\"write\"";

		buf_append_text(to, i == 0 ? "{" : ",{");
		put_granted_keys(to, &g);
		buf_printf(
		    to, ",\"on\":\"%s\",\"allow\":[%s]}", g.realm == REALM_LOCKS ? "locks" : "keys", allow);
	}
	buf_append_text(to, "]");
	return reader_done(&r);
}
