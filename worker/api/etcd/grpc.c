#include "worker/api/etcd/grpc.h"

#include <endian.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/text.h"

#define TIMEOUT_DIGITS_MAX 8
/* Clients limit the size of trailers, some to 8 KiB. Each byte may take three. */
#define STATUS_TEXT_BYTES_MAX 1024

/* The HTTP status is the one under which the metrics count the call. */
static const struct {
	const char *name;
	int status;
} grpc_codes[] = {
	[GRPC_OK] = { "OK", 200 },
	[GRPC_CANCELLED] = { "Canceled", 408 },
	[GRPC_UNKNOWN] = { "Unknown", 400 },
	[GRPC_INVALID_ARGUMENT] = { "InvalidArgument", 400 },
	[GRPC_DEADLINE_EXCEEDED] = { "DeadlineExceeded", 504 },
	[GRPC_NOT_FOUND] = { "NotFound", 404 },
	[GRPC_ALREADY_EXISTS] = { "AlreadyExists", 409 },
	[GRPC_PERMISSION_DENIED] = { "PermissionDenied", 403 },
	[GRPC_RESOURCE_EXHAUSTED] = { "ResourceExhausted", 429 },
	[GRPC_FAILED_PRECONDITION] = { "FailedPrecondition", 412 },
	[GRPC_ABORTED] = { "Aborted", 409 },
	[GRPC_OUT_OF_RANGE] = { "OutOfRange", 410 },
	[GRPC_UNIMPLEMENTED] = { "Unimplemented", 404 },
	[GRPC_INTERNAL] = { "Internal", 500 },
	[GRPC_UNAVAILABLE] = { "Unavailable", 503 },
	[GRPC_DATA_LOSS] = { "DataLoss", 500 },
	[GRPC_UNAUTHENTICATED] = { "Unauthenticated", 401 },
};

const char *grpc_code_name(enum grpc_code code)
{
	return grpc_codes[code].name;
}

/* --- the status --- */

struct buf *grpc_why(const struct call *c)
{
	return &((struct grpc_call *)c->data)->why;
}

void grpc_finish(struct call *c, enum grpc_code code)
{
	struct grpc_call *g = c->data;

	g->code = code;
	c->status = grpc_codes[code].status;
	/* gRPC calls a broken message an internal error. It must not look like a fault of this node. */
	if (code == GRPC_INTERNAL && bytes_begins(buf_bytes(&g->why), bytes_text("grpc: ")))
		c->status = 400;
	c->state = CALL_FINISHED;
}

static void put_grpc_status(struct buf *lines, enum grpc_code code, struct bytes why)
{
	buf_append_text(lines, "grpc-status: ");
	text_put_number(lines, code);
	buf_append_text(lines, "\r\n");
	if (code == GRPC_OK)
		return;
	buf_append_text(lines, "grpc-message: ");
	why.size = MIN(why.size, STATUS_TEXT_BYTES_MAX);
	for (size_t i = 0; i < why.size; i++) {
		uint8_t byte = why.data[i];
		bool at_edge = i == 0 || i + 1 == why.size;

		if (byte < ' ' || byte > '~' || byte == '%' || (byte == ' ' && at_edge))
			buf_printf(lines, "%%%02X", byte);
		else
			buf_append(lines, bytes_of(&byte, 1));
	}
	buf_append_text(lines, "\r\n");
}

static void begin_grpc_response(struct response *out, bool names_proto)
{
	response_clear(out);
	out->status = 200;
	out->bare = true;
	response_header(out, "content-type", names_proto ? "application/grpc+proto" : "application/grpc");
}

void grpc_render_trailers(struct call *c, struct buf *out)
{
	const struct grpc_call *g = c->data;

	put_grpc_status(out, g->code, buf_bytes(&g->why));
}

void grpc_render_head(struct call *c, struct response *out)
{
	const struct grpc_call *g = c->data;

	begin_grpc_response(out, g->names_proto);
	if (c->state == CALL_FINISHED)
		grpc_render_trailers(c, c->out.size == 0 ? &out->head : &out->trailers);
}

/* --- messages --- */

static size_t announced_bytes(struct bytes input)
{
	uint32_t size;

	memcpy(&size, input.data + 1, sizeof(size));
	return be32toh(size);
}

static enum grpc_code refuse_grpc_size(struct buf *why, size_t size, size_t most)
{
	buf_clear(why);
	buf_printf(why, "grpc: received message larger than max (%zu vs. %zu)", size, most);
	return GRPC_RESOURCE_EXHAUSTED;
}

bool grpc_take_message(struct call *c, struct bytes *input, size_t most, struct bytes *message)
{
	size_t size;

	if (input->size < GRPC_PREFIX_BYTES)
		return false;
	if ((size = announced_bytes(*input)) > most) {
		grpc_finish(c, refuse_grpc_size(grpc_why(c), size, most));
		return false;
	}
	if (input->data[0] != 0) {
		buf_append_text(grpc_why(c), "grpc: compressed flag set with identity or empty encoding");
		grpc_finish(c, GRPC_INTERNAL);
		return false;
	}
	if (input->size - GRPC_PREFIX_BYTES < size)
		return false;
	*message = bytes_of(input->data + GRPC_PREFIX_BYTES, size);
	*input = bytes_of(message->data + size, input->size - GRPC_PREFIX_BYTES - size);
	return true;
}

void grpc_frame(uint8_t *at, size_t size)
{
	uint32_t encoded = htobe32((uint32_t)(size - GRPC_PREFIX_BYTES));

	at[0] = 0;
	memcpy(at + 1, &encoded, sizeof(encoded));
}

void grpc_put_message(struct call *c, const ProtobufCMessage *message)
{
	size_t start = c->out.size;

	buf_extend(&c->out, GRPC_PREFIX_BYTES);
	proto_pack(&c->out, message);
	grpc_frame(c->out.data + start, c->out.size - start);
}

Etcd__Header grpc_header(const struct call *c, uint64_t revision)
{
	Etcd__Header h = ETCD__HEADER__INIT;

	h.cluster_id = c->env->node.cluster;
	h.member_id = c->env->node.member;
	h.revision = (int64_t)revision;
	h.raft_term = c->env->node.term;
	return h;
}

int grpc_refuse(const struct request *q, enum err e, struct bytes why, struct response *out)
{
	struct buf text = { 0 };
	enum grpc_code code;

	if (e == ERR_TOO_LARGE && q->body.size >= GRPC_PREFIX_BYTES &&
	    announced_bytes(q->body) > GRPC_MESSAGE_BYTES_MAX)
		code = refuse_grpc_size(&text, announced_bytes(q->body), GRPC_MESSAGE_BYTES_MAX);
	else if (e == ERR_TOO_LARGE)
		code = etcd_fail_with(&text, GRPC_RESOURCE_EXHAUSTED,
		    "the request has more than %zu bytes, the limit", GRPC_MESSAGE_BYTES_MAX);
	else
		code = etcd_fail_for(&text, &(struct answer){ .error = e, .text = why });
	begin_grpc_response(out, false);
	put_grpc_status(&out->head, code, buf_bytes(&text));
	buf_free(&text);
	return grpc_codes[code].status;
}

/* --- the call --- */

/* Returns false if the text is no timeout. One of less than a millisecond is 0. */
static bool parse_grpc_timeout(struct bytes text, uint64_t *ms)
{
	static const struct {
		uint8_t letter;
		uint64_t times, by;
	} units[] = { { 'n', 1, 1000000 }, { 'u', 1, 1000 }, { 'm', 1, 1 }, { 'S', 1000, 1 },
		{ 'M', 60000, 1 }, { 'H', 3600000, 1 } };
	uint64_t number;

	if (text.size < 2 || text.size > TIMEOUT_DIGITS_MAX + 1 ||
	    !text_number(bytes_of(text.data, text.size - 1), &number))
		return false;
	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++)
		if (text.data[text.size - 1] == units[i].letter) {
			*ms = number * units[i].times / units[i].by;
			return true;
		}
	return false;
}

static enum grpc_code read_grpc_metadata(struct call *c, const struct request *q)
{
	const struct bytes *timeout = request_header(q, "grpc-timeout"),
			   *type = request_header(q, "content-type");
	const struct bytes *encoding = request_header(q, "grpc-encoding"),
			   *led = request_header(q, "hasleader");
	struct grpc_call *g = c->data;
	uint64_t ms = UINT64_MAX;

	g->names_proto = type != NULL && text_is(*type, "application/grpc+proto");
	g->needs_leader = led != NULL && text_is(*led, "true");
	if (timeout != NULL && !parse_grpc_timeout(*timeout, &ms)) {
		buf_append_text(&g->why, "grpc: malformed grpc-timeout");
		return GRPC_INTERNAL;
	}
	/* Up to eleven thousand years can be written, which no instant holds. */
	if (ms <= KV_TTL_MS_MAX)
		g->deadline = instant_add(c->env->now(c), span_ms((int64_t)ms));
	if (encoding != NULL && !text_is(*encoding, "identity")) {
		buf_printf(&g->why, "grpc: Decompressor is not installed for grpc-encoding \"%.*s\"",
		    (int)encoding->size, (const char *)encoding->data);
		return GRPC_UNIMPLEMENTED;
	}
	return g->needs_leader && c->env->node.leaderless ? etcd_fail(&g->why, ETCD_NO_LEADER) : GRPC_OK;
}

bool grpc_begin(struct call *c, const struct request *q, size_t size)
{
	struct grpc_call *g = c->data = xcalloc(1, size);
	enum grpc_code code;

	g->deadline = INSTANT_NEVER;
	if ((code = read_grpc_metadata(c, q)) == GRPC_OK)
		return !grpc_expire(c);
	grpc_finish(c, code);
	return false;
}

bool grpc_expire(struct call *c)
{
	struct grpc_call *g = c->data;

	if (!instant_passed(g->deadline, c->env->now(c)))
		return false;
	buf_clear(&g->why);
	buf_append_text(&g->why, "context deadline exceeded");
	grpc_finish(c, GRPC_DEADLINE_EXCEEDED);
	return true;
}

uint64_t grpc_ask(struct call *c, void *tag)
{
	const struct grpc_call *g = c->data;

	/* Rounded up, so that the call has expired when its flight does. */
	if (g->deadline.ns != INSTANT_NEVER.ns)
		c->env->operation->time_ms =
		    (uint64_t)MAX(span_to_ms(instant_between(c->env->now(c), g->deadline)), 0) + 2;
	c->env->operation->patient = true;
	return c->env->ask(c, tag);
}

size_t grpc_room(const struct call *c)
{
	size_t others = c->env->held - c->counted;

	return others < c->env->held_max ? c->env->held_max - others : 0;
}

void grpc_end(struct call *c)
{
	buf_free(grpc_why(c));
	free(c->data);
}
