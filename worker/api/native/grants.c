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

static enum err take_one_grant(struct operation *op, json_t *object, struct kv_grant *g)
{
	json_t *on = json_object_get(object, "on");
	enum err e;

	if ((e = field_check_names(op, object, "prefix, prefix64, on, allow")) != ERR_OK ||
	    (e = field_bound(op, object, "prefix", &op->to)) != ERR_OK)
		return e;
	g->prefix = buf_bytes(&op->to);
	g->realm = field_is(on, "locks") ? REALM_LOCKS : REALM_KEYS;
	g->rights = rights_of_json(json_object_get(object, "allow"));
	/* A forgotten prefix must not grant everything. */
	if (json_object_get(object, "prefix") == NULL && json_object_get(object, "prefix64") == NULL)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "it needs a prefix; an empty one covers everything");
	if (on != NULL && g->realm != REALM_LOCKS && !field_is(on, "keys"))
		return operation_refuse(op, ERR_BAD_REQUEST, "on must be keys or locks");
	if (g->rights == 0)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "allow must be an array with read, write, or both");
	return ERR_OK;
}

enum err grants_take(struct operation *op, json_t *array, struct buf *to)
{
	size_t count = json_array_size(array), bytes = 0;
	struct kv_grant g;
	enum err e;

	if (array != NULL && !json_is_array(array))
		return operation_refuse(op, ERR_BAD_REQUEST, "grants must be an array");
	if (count > KV_GRANTS_MAX)
		return operation_refuse(
		    op, ERR_TOO_LARGE, "it has %zu grants, the limit is %d", count, KV_GRANTS_MAX);
	for (size_t i = 0; i < count; i++) {
		if ((e = take_one_grant(op, json_array_get(array, i), &g)) != ERR_OK)
			return operation_refuse(op, e, "grants[%zu]: %s", i, buf_text(&op->why));
		bytes += g.prefix.size;
		kv_grant_put(to, &g);
	}
	if (bytes > KV_GRANT_BYTES_MAX)
		return operation_refuse(op, ERR_TOO_LARGE,
		    "the prefixes have %zu bytes together, the limit is %d", bytes, KV_GRANT_BYTES_MAX);
	return ERR_OK;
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
		native_put_bytes(to, "prefix", g.prefix);
		buf_printf(
		    to, ",\"on\":\"%s\",\"allow\":[%s]}", g.realm == REALM_LOCKS ? "locks" : "keys", allow);
	}
	buf_append_text(to, "]");
	return reader_done(&r);
}
