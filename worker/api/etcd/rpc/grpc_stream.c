#include "worker/api/etcd/rpc/grpc_stream.h"

/* While more than this waits for the client, its messages wait too: each would add an answer. */
#define UNREAD_BYTES_MAX ((size_t)1024 * 1024)
/* The limit for the input of all streams together. It is apart from the room for responses, because a client needs no credentials to fill it. */
#define INPUT_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* The time that a client has for the rest of a message that it has begun. */
#define MESSAGE_MS 30000

void grpc_stream_begin(
    struct call *c, const struct request *q, const struct stream_method *method, size_t size)
{
	bool begun = grpc_begin(c, q, size);
	struct grpc_stream *s = c->data;

	c->endless = true;
	s->method = method;
	s->grpc.request_type = method->type;
	s->whole = q->body.size > 0;
	if (begun && c->env->node.stopping)
		grpc_stream_stop(c);
}

bool grpc_stream_is_drained(const struct call *c)
{
	const struct grpc_stream *s = c->data;

	return s->half_closed && s->input.size == 0;
}

static bool accepts_messages(const struct call *c)
{
	const struct grpc_stream *s = c->data;

	return c->state == CALL_OPEN && c->unsent + c->out.size <= UNREAD_BYTES_MAX && s->method->is_ready(c);
}

static void handle_stream_message(struct call *c, struct bytes encoded)
{
	struct grpc_stream *s = c->data;
	struct proto_memory memory = { 0 };
	const void *message = proto_unpack(&memory, s->method->type, encoded);

	buf_free(&s->grpc.decoded);
	if (message != NULL) {
		s->method->handle(c, message);
	} else {
		buf_printf(grpc_why(c), "grpc: failed to unmarshal the received message: it is no valid %s",
		    s->method->type->short_name);
		grpc_finish(c, GRPC_INTERNAL);
	}
	proto_memory_free(&memory);
}

void grpc_stream_pump(struct call *c)
{
	struct grpc_stream *s = c->data;
	struct bytes rest = buf_bytes(&s->input), message;

	if (rest.size == 0)
		return;
	while (accepts_messages(c) && grpc_read_message(c, &rest, GRPC_STREAM_MESSAGE_BYTES_MAX, &message))
		handle_stream_message(c, message);
	c->env->input -= s->input.size - rest.size;
	if (rest.size < s->input.size)
		s->input_since = c->env->now(c);
	buf_consume(&s->input, s->input.size - rest.size);
	c->input_waits = rest.size > 0 && !accepts_messages(c);
	if (rest.size == 0) {
		buf_free(&s->input); /* an idle stream holds no buffer */
	} else if (s->half_closed && !c->input_waits) {
		buf_append_text(grpc_why(c), "unexpected EOF");
		grpc_finish(c, GRPC_UNKNOWN);
	}
}

void grpc_stream_input(struct call *c, struct bytes more, bool last)
{
	struct grpc_stream *s = c->data;

	if (s->input.size == 0)
		s->input_since = c->env->now(c);
	buf_append(&s->input, more);
	c->env->input += more.size;
	s->half_closed = last;
	grpc_stream_pump(c);
	if (c->state == CALL_OPEN && s->input.size > 0 && c->env->input > INPUT_BYTES_MAX)
		grpc_finish(
		    c, etcd_fail_with(grpc_why(c), GRPC_UNAVAILABLE, "too many messages wait at this node"));
}

void grpc_stream_tick(struct call *c)
{
	struct grpc_stream *s = c->data;

	/* Flow control holds the rest back. */
	if (c->input_waits)
		s->input_since = c->env->now(c);
	if (grpc_expire(c))
		return;
	if (s->grpc.needs_leader && c->env->node.cut_off)
		grpc_finish(c, etcd_fail(grpc_why(c), ETCD_NO_LEADER));
	else if (s->input.size > 0 &&
		 instant_passed(instant_add(s->input_since, span_ms(MESSAGE_MS)), c->env->now(c)))
		grpc_finish(c, etcd_fail_with(grpc_why(c), GRPC_UNAVAILABLE,
				   "the rest of a message did not come in time"));
}

/* Clients open the stream again after Unavailable. The gateway's clients treat a renewal as a plain request, and may not repeat it. */
void grpc_stream_stop(struct call *c)
{
	const struct grpc_stream *s = c->data;

	if (!s->method->ends_with_input || !(s->whole || s->half_closed))
		grpc_finish(c, etcd_fail(grpc_why(c), ETCD_STOPPED));
}

void grpc_stream_end(struct call *c)
{
	struct grpc_stream *s = c->data;

	c->env->input -= s->input.size;
	buf_free(&s->input);
	grpc_end(c);
}
