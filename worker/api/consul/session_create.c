#include "worker/api/consul/session.h"

#include <ctype.h>
#include <inttypes.h>

#include "worker/api/consul/decode.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/reply.h"
#include "worker/api/consul/uuid.h"
#include "worker/api/json/json_field.h"

#define NS_PER_MS INT64_C(1000000)
#define NS_PER_S (1000 * NS_PER_MS)
#define TTL_NS_LEAST (10 * NS_PER_S)
#define TTL_NS_MAX (24 * 60 * 60 * NS_PER_S)
#define DELAY_NS_DEFAULT (15 * NS_PER_S)
#define DELAY_NS_MAX (60 * NS_PER_S) /* a longer lock delay is shown as given, but ends after this time */
#define DELAY_SECONDS_BELOW 1000 /* a smaller delay means seconds, not nanoseconds */
/* The one check that every node of Consul has. */
#define NODE_CHECK "serfHealth"
#define SHOWN_BYTES_MAX 256

/* A request for a session. Its texts are borrowed from the document. */
struct session_request {
	struct decoder decoder;
	struct kv_session session;
	struct bytes behavior;
	struct buf node_checks, service_checks;
	bool misses_check;
	struct bytes missing_check;
};

static int shown_bytes(struct bytes text)
{
	return text.size < SHOWN_BYTES_MAX ? (int)text.size : SHOWN_BYTES_MAX;
}

/* Removes the leading number from the text and returns it; with `number` false, the bytes before the next number. */
static struct bytes split_duration_part(struct bytes *text, bool number)
{
	struct bytes part = bytes_of(text->data, 0);

	while (part.size < text->size &&
	       (isdigit(text->data[part.size]) || text->data[part.size] == '.') == number)
		part.size++;
	return bytes_take(text, part.size);
}

/* Appends Go's sentence about a text that is no duration. */
static void put_duration_mistake(struct buf *to, struct bytes text)
{
	bool sign = text.size > 0 && (text.data[0] == '-' || text.data[0] == '+');
	struct bytes rest = bytes_from(text, sign);
	struct buf one = { 0 };
	size_t start = to->size;
	int64_t ns;

	while (to->size == start && text.size <= CONSUL_DURATION_BYTES_MAX &&
	       split_duration_part(&rest, true).size > 0) {
		struct bytes unit = split_duration_part(&rest, false);

		buf_clear(&one);
		buf_append_text(&one, "1");
		buf_append(&one, unit);
		if (unit.size == 0)
			buf_append_text(to, "time: missing unit in duration ");
		else if (!consul_parse_duration(buf_bytes(&one), &ns))
			buf_printf(to, "time: unknown unit %.*s in duration ", shown_bytes(unit),
			    (const char *)unit.data);
	}
	buf_printf(to, "%s%.*s", to->size == start ? "time: invalid duration " : "", shown_bytes(text),
	    (const char *)text.data);
	buf_free(&one);
}

static void parse_lock_delay(struct session_request *r, json_t *value)
{
	double number = json_number_value(value);
	int64_t ns = number > -0x1p63 && number < 0x1p63 ? (int64_t)number : INT64_MAX;
	struct buf why = { 0 };

	if (value == NULL || json_is_null(value))
		return;
	if (json_is_string(value) && !consul_parse_duration(field_text(value), &ns)) {
		put_duration_mistake(&why, field_text(value));
		decode_fail(&r->decoder, "%s", buf_text(&why));
	}
	r->session.lock_delay_ns = (uint64_t)ns * (ns < DELAY_SECONDS_BELOW ? NS_PER_S : 1);
	buf_free(&why);
}

/* --- checks --- */

/* Holdfast runs no checks. A session that names one would not end when its client expects it to. */
static void note_check(struct session_request *r, struct bytes id)
{
	if (r->misses_check || bytes_equal(id, bytes_text(NODE_CHECK)))
		return;
	r->misses_check = true;
	r->missing_check = id;
}

static struct bytes parse_service_check(struct decoder *d, json_t *check)
{
	struct bytes id = bytes_text("");

	decode_container(d, check, false, "ServiceChecks", "structs.ServiceCheck");
	d->fields = "ServiceCheck.ServiceChecks";
	decode_string(d, check, "ID", &id);
	d->fields = "";
	return id;
}

/* `type` is the name of Go's type, for errors. Sets `json` to the list as it is shown, or to nothing for null. */
static void parse_checks(
    struct session_request *r, json_t *list, const char *name, const char *type, struct buf *json)
{
	bool of_services = json == &r->service_checks;

	buf_clear(json);
	if (!decode_container(&r->decoder, list, true, name, type))
		return;
	buf_append_text(json, "[");
	for (size_t i = 0; i < json_array_size(list); i++) {
		struct bytes id = bytes_text("");

		if (of_services)
			id = parse_service_check(&r->decoder, json_array_get(list, i));
		else
			decode_text(&r->decoder, json_array_get(list, i), name, type + strlen("[]"), &id);
		note_check(r, id);
		buf_append_text(json, i > 0 ? "," : "");
		buf_append_text(json,
		    of_services ? "{\"ID\":\"" NODE_CHECK "\",\"Namespace\":\"\"}" : "\"" NODE_CHECK "\"");
	}
	buf_append_text(json, "]");
}

/* "Checks" is the older name. It is not shown, but an empty one removes the default check. */
static void parse_all_checks(struct session_request *r, json_t *object)
{
	json_t *older = decode_member(object, "Checks"), *of_node = decode_member(object, "NodeChecks");

	parse_checks(r, older, "Checks", "[]types.CheckID", &r->node_checks);
	parse_checks(r, of_node, "NodeChecks", "[]string", &r->node_checks);
	parse_checks(r, decode_member(object, "ServiceChecks"), "ServiceChecks", "[]structs.ServiceCheck",
	    &r->service_checks);
	if (of_node == NULL)
		buf_append_text(&r->node_checks,
		    older != NULL && json_array_size(older) == 0 ? "[]" : "[\"" NODE_CHECK "\"]");
	r->session.node_checks = buf_bytes(&r->node_checks);
	r->session.service_checks = buf_bytes(&r->service_checks);
}

/* --- the request --- */

static void parse_session_fields(struct session_request *r, json_t *object)
{
	struct decoder *d = &r->decoder;

	decode_container(d, object, false, NULL, "struct { LockDelay interface {}; *structs.Alias }");
	decode_string(d, object, "Name", &r->session.name);
	decode_string(d, object, "Node", &r->session.node);
	decode_string(d, object, "Behavior", &r->behavior);
	decode_string(d, object, "TTL", &r->session.ttl);
	decode_tenant(d, object);
	parse_all_checks(r, object);
	parse_lock_delay(r, decode_member(object, "LockDelay"));
}

static enum err parse_session_ttl(struct operation *op, struct bytes text, uint64_t *life_ms)
{
	int64_t ns = 0;

	if (text.size > 0 && !consul_parse_duration(text, &ns)) {
		put_duration_mistake(&op->why, text);
		return consul_refuse(op, 500, "Session TTL '%.*s' invalid: %s", shown_bytes(text),
		    (const char *)text.data, buf_text(&op->why));
	}
	if (ns != 0 && (ns < TTL_NS_LEAST || ns > TTL_NS_MAX))
		return consul_refuse(
		    op, 500, "Invalid Session TTL '%" PRId64 "', must be between [10s=24h0m0s]", ns);
	/* Clients count on twice the TTL. Without one, the session gets the longest lease, of 285 years. */
	*life_ms = ns == 0 ? KV_GRANT_TTL_MS_MAX : (uint64_t)((2 * ns + NS_PER_MS - 1) / NS_PER_MS);
	return ERR_OK;
}

static uint32_t effective_delay_ms(int64_t ns)
{
	return ns <= 0 ? 0
		       : (uint32_t)(((ns < DELAY_NS_MAX ? ns : DELAY_NS_MAX) + NS_PER_MS - 1) / NS_PER_MS);
}

static enum err open_requested_session(const struct session_request *r, struct operation *op)
{
	struct kv_step step = { .kind = STEP_OPEN_SESSION, .flags = KV_EXTENDED };
	bool deletes = bytes_equal(r->behavior, bytes_text("delete"));
	enum err e;

	if (r->session.node.size == 0)
		return consul_refuse(op, 500, "Must provide Node");
	if (r->behavior.size > 0 && !deletes && !bytes_equal(r->behavior, bytes_text("release")))
		return consul_refuse(op, 500, "Invalid Behavior setting '%.*s'", shown_bytes(r->behavior),
		    (const char *)r->behavior.data);
	if ((e = parse_session_ttl(op, r->session.ttl, &step.ttl_ms)) != ERR_OK)
		return e;
	if (r->misses_check)
		return consul_refuse(op, 500, "Missing check '%.*s' registration",
		    shown_bytes(r->missing_check), (const char *)r->missing_check.data);
	kv_session_put(&op->key, &r->session);
	if (op->key.size > (size_t)KV_SESSION_BYTES_MAX)
		return consul_refuse(op, 413, "Session too large: its fields have %zu bytes, the limit is %d",
		    op->key.size, KV_SESSION_BYTES_MAX);
	step.value = buf_bytes(&op->key);
	step.options = deletes ? 0 : KV_DETACH;
	step.delay_ms = effective_delay_ms((int64_t)r->session.lock_delay_ns);
	operation_of_step(op, REQUEST_WRITE, &step);
	return ERR_OK;
}

enum err consul_parse_session_create(const struct request *q, struct bytes rest, struct operation *op)
{
	struct session_request r = {
		.decoder = { .op = op, .failed = "Request decode failed", .fields = "" },
		.session = { .node = bytes_text(op->node), .lock_delay_ns = DELAY_NS_DEFAULT },
	};
	struct consul_query query;
	json_t *document;
	enum err e = consul_parse_query(q, op, &query);

	(void)rest;
	if (e != ERR_OK)
		return e;
	document = q->body.size > 0 ? decode_body(&r.decoder, q->body) : NULL;
	parse_session_fields(&r, document);
	if ((e = r.decoder.error) == ERR_OK && (e = consul_check_datacenter(op, &query)) == ERR_OK)
		e = open_requested_session(&r, op);
	json_decref(document);
	buf_free(&r.node_checks);
	buf_free(&r.service_checks);
	return e;
}

void consul_render_session_create(const struct answer *a, struct response *out)
{
	struct reader records = reader_of(consul_first_step(a).records);
	struct kv_session session;

	kv_session_get(&records, &session);
	buf_append_text(&out->own, "{\"ID\":\"");
	consul_put_uuid(&out->own, session.lease);
	buf_append_text(&out->own, "\"}");
	consul_reply(a->note, 200, out);
}
