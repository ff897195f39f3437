#include "worker/api/etcd/rpc/grpc.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/text/text.h"
#include "worker/api/etcd/rpc/json_mapping.h"
#include "worker/api/etcd/rpc/transport.h"

#define TIMEOUT_DIGITS_MAX 8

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

int grpc_counted_status(enum grpc_code code)
{
	return grpc_codes[code].status;
}

const struct grpc_transport *grpc_transport_of(const struct call *c)
{
	return c->match.dialect == &etcd_gateway ? &gateway_transport : &framing_transport;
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
	c->grpc_code = (uint8_t)code;
	c->status = grpc_codes[code].status;
	/* gRPC calls a broken message an internal error. It must not look like a fault of this node. */
	if (code == GRPC_INTERNAL && bytes_begins(buf_bytes(&g->why), bytes_text("grpc: ")))
		c->status = 400;
	if (code != GRPC_OK && g->in_parts) {
		buf_clear(&c->out);
		/* Without trailers, only a broken body can tell of the failure. */
		if (c->begun && grpc_transport_of(c)->trailers == NULL) {
			c->state = CALL_BROKEN;
			return;
		}
	}
	if (code != GRPC_OK && c->state != CALL_FINISHED && grpc_transport_of(c)->fail != NULL)
		grpc_transport_of(c)->fail(c);
	c->state = CALL_FINISHED;
}

void grpc_render_trailers(struct call *c, struct buf *out)
{
	if (grpc_transport_of(c)->trailers != NULL)
		grpc_transport_of(c)->trailers(c, out);
}

void grpc_render_head(struct call *c, struct response *out)
{
	grpc_transport_of(c)->head(c, out);
}

enum grpc_code grpc_fail_for_size(struct buf *why, size_t size, size_t most)
{
	buf_clear(why);
	buf_printf(why, "grpc: received message larger than max (%zu vs. %zu)", size, most);
	return GRPC_RESOURCE_EXHAUSTED;
}

/* --- messages --- */

bool grpc_read_request(
    struct call *c, const struct request *q, const ProtobufCMessageDescriptor *type, struct bytes *message)
{
	((struct grpc_call *)c->data)->request_type = type;
	if (!grpc_transport_of(c)->read_request(c, q->body, message))
		return false;
	c->messages_read++;
	return true;
}

bool grpc_read_message(struct call *c, struct bytes *input, size_t most, struct bytes *message)
{
	if (!grpc_transport_of(c)->read_message(c, input, most, message))
		return false;
	c->messages_read++;
	return true;
}

size_t grpc_begin_message(struct call *c)
{
	buf_extend(&c->out, GRPC_PREFIX_BYTES);
	return c->out.size - GRPC_PREFIX_BYTES;
}

void grpc_end_message(struct call *c, size_t start, const ProtobufCMessageDescriptor *type)
{
	c->messages_put++;
	grpc_transport_of(c)->end_message(c, start, type);
}

void grpc_put_message(struct call *c, const ProtobufCMessage *message)
{
	size_t start = grpc_begin_message(c);

	proto_pack(&c->out, message);
	grpc_end_message(c, start, message->descriptor);
}

void grpc_begin_parts(struct call *c, const ProtobufCMessageDescriptor *type, uint64_t size)
{
	((struct grpc_call *)c->data)->in_parts = true;
	c->messages_put++;
	grpc_transport_of(c)->begin_parts(c, type, size);
}

size_t grpc_put_part(struct call *c, struct buf *all, size_t from)
{
	return grpc_transport_of(c)->put_part(c, all, from);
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
	for (size_t i = 0; i < countof(units); i++)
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
			   *led = request_header(q, grpc_transport_of(c)->hasleader);
	struct grpc_call *g = c->data;
	uint64_t ms = UINT64_MAX;

	g->names_proto = type != NULL && text_is(*type, "application/grpc+proto");
	g->gzip = encoding != NULL && text_is(*encoding, "gzip");
	g->needs_leader = led != NULL && text_is(*led, "true");
	if (timeout != NULL && !parse_grpc_timeout(*timeout, &ms)) {
		buf_append_text(&g->why, "grpc: malformed grpc-timeout");
		return GRPC_INTERNAL;
	}
	/* Up to eleven thousand years can be written, which no instant holds. */
	if (ms <= KV_TTL_MS_MAX)
		g->deadline = instant_add(c->env->now(c), span_ms((int64_t)ms));
	if (encoding != NULL && !g->gzip && !text_is(*encoding, "identity")) {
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

void grpc_end(struct call *c)
{
	struct grpc_call *g = c->data;

	buf_free(&g->why);
	buf_free(&g->decoded);
	json_encoder_free(g->encoder);
	free(g);
}
