#include "worker/api/body_cost.h"
#include "worker/api/etcd/rpc/json_mapping.h"
#include "worker/api/etcd/rpc/transport.h"

/* etcd's JSON gateway. A request is one JSON object, and so is its response. On a stream the objects follow each other, and each
 * response is a line. An error is an object too. */

/* Longer than the path of any method. */
#define GATEWAY_PATH_BYTES_MAX 64
/* Spare room in the buffer for a short message. Growing the buffer would leave a copy of a password in freed memory. */
#define SPARE_BYTES 256

/* The first of these prefixes that a path begins with decides. */
static const struct {
	const char *given, *meant;
} path_prefixes[] = {
	{ "/v3/kv/lease/", "/v3/lease/" },
	{ "/v3/", "/v3/" },
	{ "/v3beta/kv/lease/", "/v3/lease/" },
	{ "/v3beta/", "/v3/" },
	{ "/v3alpha/kv/lease/", "/v3/lease/" },
	{ "/v3alpha/", "/v3/" },
};

struct bytes gateway_path(struct bytes path)
{
	static uint8_t room[GATEWAY_PATH_BYTES_MAX];

	/* This test comes first, because every request of the other dialects passes through this function. */
	if (!bytes_begins(path, bytes_text("/v3")))
		return bytes_text("");
	for (size_t i = 0; i < countof(path_prefixes); i++) {
		struct bytes given = bytes_text(path_prefixes[i].given),
			     meant = bytes_text(path_prefixes[i].meant);
		size_t rest = path.size - given.size;

		if (!bytes_begins(path, given))
			continue;
		if (rest > sizeof(room) - meant.size)
			return meant;
		memcpy(room, meant.data, meant.size);
		memcpy(room + meant.size, path.data + given.size, rest);
		return bytes_of(room, meant.size + rest);
	}
	return bytes_text("");
}

static bool has_many_responses(const struct call *c)
{
	return ((const struct grpc_method *)c->match.route->data)->streams;
}

/* --- the status --- */

static int gateway_status_of(enum grpc_code code)
{
	switch (code) {
	case GRPC_UNKNOWN:
		return 500;
	case GRPC_FAILED_PRECONDITION:
	case GRPC_OUT_OF_RANGE:
		return 400;
	case GRPC_UNIMPLEMENTED:
		return 501;
	default:
		return grpc_counted_status(code);
	}
}

/* The builds of etcd differ in the members of an error, so the next two functions write the members of all builds. */
static void put_gateway_error(struct buf *to, enum grpc_code code, struct bytes why)
{
	struct json_writer w = { .to = to };

	json_write_begin(&w, '{');
	json_write_text(json_write_name(&w, "error"), why);
	json_write_number(json_write_name(&w, "code"), code);
	json_write_text(json_write_name(&w, "message"), why);
	json_write_end(&w, '}');
}

static void put_stream_error(struct buf *to, enum grpc_code code, struct bytes why)
{
	struct json_writer w = { .to = to };
	int status = gateway_status_of(code);

	json_write_begin(&w, '{');
	json_write_begin(json_write_name(&w, "error"), '{');
	json_write_number(json_write_name(&w, "code"), code);
	json_write_number(json_write_name(&w, "grpc_code"), code);
	json_write_number(json_write_name(&w, "http_code"), status);
	json_write_text(json_write_name(&w, "message"), why);
	json_write_text(json_write_name(&w, "http_status"), bytes_text(status_reason(status)));
	json_write_end(&w, '}');
	json_write_end(&w, '}');
	buf_append_text(to, "\n");
}

/* A stream begins with its first request. */
static void fail_gateway_call(struct call *c)
{
	const struct grpc_call *g = c->data;

	if (has_many_responses(c) && g->has_received)
		put_stream_error(&c->out, g->code, buf_bytes(&g->why));
	else
		put_gateway_error(&c->out, g->code, buf_bytes(&g->why));
}

static void begin_gateway_response(struct response *out, enum grpc_code code)
{
	response_clear(out);
	out->status = gateway_status_of(code);
	response_header(out, "Content-Type", "application/json");
}

static void render_gateway_head(struct call *c, struct response *out)
{
	const struct grpc_call *g = c->data;

	begin_gateway_response(out, g->has_sent ? GRPC_OK : g->code);
}

int gateway_refuse(
    const struct request *q, const struct limits *limits, enum err e, struct bytes why, struct response *out)
{
	struct buf text = { 0 };
	enum grpc_code code = e == ERR_TOO_LARGE
				  ? etcd_fail_with_text(&text, GRPC_RESOURCE_EXHAUSTED, e, why)
				  : etcd_fail_for(&text, &(struct answer){ .error = e, .text = why });

	(void)q;
	(void)limits;
	begin_gateway_response(out, code);
	put_gateway_error(&out->own, code, buf_bytes(&text));
	response_own_body(out);
	buf_free(&text);
	return grpc_counted_status(code);
}

/* --- messages --- */

/* No copy of a password or a token may stay in memory. jansson wipes its own (json_load_init()). */
static bool has_secrets(const struct call *c)
{
	return ((const struct grpc_call *)c->data)->request_type == &etcd__authenticate_request__descriptor;
}

static bool decode_gateway_message(struct call *c, struct bytes text, size_t most, struct bytes *message)
{
	struct grpc_call *g = c->data;
	enum grpc_code code;

	buf_clear(&g->decoded);
	buf_reserve_exactly(&g->decoded, text.size + SPARE_BYTES);
	code = json_mapping_decode(text, g->request_type, &g->decoded, &g->why);
	if (has_secrets(c) && text.size > 0)
		explicit_bzero((uint8_t *)text.data, text.size);
	if (code == GRPC_OK && g->decoded.size > most)
		code = grpc_fail_for_size(&g->why, g->decoded.size, most);
	if (code != GRPC_OK) {
		grpc_finish(c, code);
		return false;
	}
	g->has_received = true;
	*message = buf_bytes(&g->decoded);
	return true;
}

/* What follows the first value is ignored, as in etcd. */
static bool read_gateway_request(struct call *c, struct bytes body, struct bytes *message)
{
	return decode_gateway_message(
	    c, json_skip_blanks(body), grpc_message_bytes_max(c->env->operation->limits), message);
}

static bool read_gateway_message(struct call *c, struct bytes *input, size_t most, struct bytes *message)
{
	struct grpc_call *g = c->data;
	struct bytes text = *input = json_skip_blanks(*input);
	bool whole;

	if (text.size == 0)
		return false;
	if (text.data[0] != '{') {
		grpc_finish(c, etcd_fail_with(&g->why, GRPC_INVALID_ARGUMENT,
				   "each request on a stream must be a JSON object"));
		return false;
	}
	whole = json_scan_object(&g->scan, text);
	if (g->scan.at > 2 * most) {
		grpc_finish(c, etcd_fail_with(&g->why, GRPC_RESOURCE_EXHAUSTED,
				   "a request on a stream has more than %zu bytes, the limit", 2 * most));
		return false;
	}
	if (!whole)
		return false;
	text.size = g->scan.at;
	g->scan = (struct json_scan){ 0 };
	g->is_put_off = !g->has_turn && body_has_many_parts(text);
	g->has_turn = false;
	if (g->is_put_off)
		return false;
	*input = bytes_from(*input, text.size);
	return decode_gateway_message(c, text, most, message);
}

static void end_gateway_message(struct call *c, size_t start, const ProtobufCMessageDescriptor *type)
{
	struct bytes encoded = buf_bytes_from(&c->out, start + GRPC_PREFIX_BYTES);
	struct buf text = { 0 };
	struct json_writer w = { .to = &text };

	((struct grpc_call *)c->data)->has_sent = true;
	buf_reserve_exactly(&text, encoded.size + SPARE_BYTES);
	if (has_many_responses(c)) {
		/* python3-etcd3gw takes each chunk for one message. */
		c->in_lines = true;
		json_write_begin(&w, '{');
		json_mapping_encode(json_write_name(&w, "result"), type, encoded);
		json_write_end(&w, '}');
		buf_append_text(&text, "\n");
	} else {
		json_mapping_encode(&w, type, encoded);
	}
	if (has_secrets(c))
		explicit_bzero(c->out.data + start, c->out.size - start);
	if (start == 0) {
		buf_free(&c->out);
		c->out = text;
		return;
	}
	c->out.size = start;
	buf_append(&c->out, buf_bytes(&text));
	buf_free(&text);
}

static void begin_gateway_parts(struct call *c, const ProtobufCMessageDescriptor *type, uint64_t size)
{
	((struct grpc_call *)c->data)->encoder = json_encoder_new(&c->out, type, size);
}

static size_t put_gateway_part(struct call *c, struct buf *all, size_t from)
{
	const struct bytes more = buf_bytes_from(all, from);

	return json_encoder_put(((struct grpc_call *)c->data)->encoder, more, GRPC_PART_BYTES);
}

const struct grpc_transport gateway_transport = {
	.hasleader = "grpc-metadata-hasleader",
	.encodes = true,
	.read_request = read_gateway_request,
	.read_message = read_gateway_message,
	.end_message = end_gateway_message,
	.begin_parts = begin_gateway_parts,
	.put_part = put_gateway_part,
	.fail = fail_gateway_call,
	.head = render_gateway_head,
};
