#include "worker/api/etcd/rpc/grpc_stream.h"

#include <assert.h>

/* While more than this waits for the client, its messages wait too: each would add an answer. */
#define UNREAD_BYTES_MAX ((size_t)1024 * 1024)
/* The same for a stream that is not judged, and for all while the worker is backlogged. */
#define UNREAD_BYTES_FEW ((size_t)1024)
/* The HTTP worker limits the input of all streams, but only at the end of a turn. This bounds what one turn adds. */
#define INPUT_BYTES_MAX ((size_t)96 * 1024 * 1024)
/* The time that a client has for the rest of a message that it has begun. */
#define MESSAGE_MS 30000

/* After messages of this size, the rest waits for a later turn. A few compressed bytes can stand for each. */
#define TURN_BYTES_MAX ((size_t)64 * 1024)
/* A message counts with its decoded size, this many times its size on the wire, and MESSAGE_COST_BYTES. */
#define WIRE_COST 8
#define MESSAGE_COST_BYTES 64

/* A costly message holds the loop for some milliseconds. At this rate, hardly any other request meets one. */
#define COSTLY_EVERY_MS 2000

#define JUDGE_AFTER_MS 1000
/* Streams that have opened together would otherwise be judged, and ended, in one turn. */
#define JUDGING_MAX 256

void grpc_stream_begin(
    struct call *c, const struct request *q, const struct stream_method *method, size_t size)
{
	bool begun = grpc_begin(c, q, size);
	struct grpc_stream *s = c->data;

	c->endless = true;
	s->method = method;
	s->grpc.request_type = method->type;
	/* Anybody may be allowed a probe. */
	c->is_on_trial = !match_has(&c->match, ROUTE_PROBE);
	s->judge_at = c->is_on_trial ? instant_add(c->env->now(c), span_ms(JUDGE_AFTER_MS)) : INSTANT_NEVER;
	s->whole = q->body.size > 0;
	if (begun && c->env->node.stopping)
		grpc_stream_stop(c);
}

bool grpc_stream_is_drained(const struct call *c)
{
	const struct grpc_stream *s = c->data;

	return s->half_closed && s->input.size == 0;
}

/* --- the caller --- */

void grpc_stream_prepare_judgement(struct call *c)
{
	struct operation *op = c->env->operation;

	operation_clear(op);
	op->kind = REQUEST_READ;
	op->level = LEVEL_STALE;
	op->login_rule = ((const struct grpc_stream *)c->data)->login_rule;
	operation_begin_steps(op);
	operation_end(op);
}

static void set_judging(struct call *c, bool judging)
{
	struct grpc_stream *s = c->data;

	c->env->judging = c->env->judging - s->judging + judging;
	s->judging = judging;
}

static void judge_if_due(struct call *c)
{
	struct grpc_stream *s = c->data;

	if (s->judged || s->awaits_grace || c->env->judging >= JUDGING_MAX ||
	    !instant_passed(s->judge_at, c->env->now(c)))
		return;
	assert(!s->judging);
	s->judge_at = INSTANT_NEVER;
	set_judging(c, true);
	grpc_stream_prepare_judgement(c);
	grpc_ask(c, s);
}

/* Any other error, such as a timeout, says nothing about the caller. */
static void take_judgement(struct call *c, const struct call_answer *given)
{
	struct grpc_stream *s = c->data;
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);

	set_judging(c, false);
	s->judge_at = instant_add(c->env->now(c), span_ms(JUDGE_AFTER_MS));
	if (a.error == ERR_UNAUTHENTICATED && !s->judged)
		grpc_finish(c, etcd_fail_for(grpc_why(c), &a));
	buf_free(&why);
}

/* The error of the result counts too, because even a stranger is told that a lease does not exist. */
static bool shows_known_caller(const struct call_answer *given)
{
	struct buf why = { 0 };
	const enum err e = dialect_decode(given->kind, given->from, &why).error;

	buf_free(&why);
	return e == ERR_OK || e == ERR_FORBIDDEN;
}

void grpc_stream_answer(struct call *c, const struct call_answer *a)
{
	struct grpc_stream *s = c->data;

	s->judged = s->judged || shows_known_caller(a);
	c->is_on_trial &= !s->judged;
	/* A judgement would meet the same limit. */
	if (a->from->error == ERR_LIMITED && !s->judging)
		s->judge_at =
		    instant_add(c->env->now(c), span_ms((int64_t)a->from->retry_s * 1000 + JUDGE_AFTER_MS));
	if (a->tag == s)
		take_judgement(c, a);
	else
		s->method->answer(c, a);
}

/* --- messages --- */

static bool accepts_messages(const struct call *c)
{
	const struct grpc_stream *s = c->data;
	size_t unread_max = s->judged && !c->env->backlogged ? UNREAD_BYTES_MAX : UNREAD_BYTES_FEW;

	return c->state == CALL_OPEN && !c->has_more && !s->grpc.is_put_off &&
	       c->unsent + c->out.size <= unread_max && s->method->is_ready(c);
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
	size_t handled = 0;

	if (rest.size == 0)
		return;
	while (accepts_messages(c) && grpc_read_message(c, &rest, GRPC_STREAM_MESSAGE_BYTES_MAX, &message)) {
		handled += message.size + MESSAGE_COST_BYTES;
		handle_stream_message(c, message);
		c->has_more = handled + WIRE_COST * (s->input.size - rest.size) > TURN_BYTES_MAX &&
			      rest.size > 0 && c->state == CALL_OPEN;
	}
	c->env->input -= s->input.size - rest.size;
	if (rest.size < s->input.size)
		s->input_since = c->env->now(c);
	buf_consume(&s->input, s->input.size - rest.size);
	c->stays = rest.size;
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

static void resume_if_put_off(struct call *c)
{
	struct grpc_call *g = c->data;

	if (!g->is_put_off || !instant_passed(c->env->costly_at, c->env->now(c)))
		return;
	c->env->costly_at = instant_add(c->env->now(c), span_ms(COSTLY_EVERY_MS));
	g->is_put_off = false;
	g->has_turn = c->has_more = true;
}

void grpc_stream_tick(struct call *c)
{
	struct grpc_stream *s = c->data;

	resume_if_put_off(c);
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
	else
		judge_if_due(c);
}

/* Clients open the stream again after Unavailable. The gateway's clients treat a renewal as a plain request, and may not repeat it. */
void grpc_stream_stop(struct call *c)
{
	const struct grpc_stream *s = c->data;

	if (c->displaced)
		grpc_finish(c, etcd_fail_with(grpc_why(c), GRPC_UNAVAILABLE, CALL_DISPLACED_TEXT));
	else if (!s->method->ends_with_input || !(s->whole || s->half_closed))
		grpc_finish(c, etcd_fail(grpc_why(c), ETCD_STOPPED));
}

void grpc_stream_end(struct call *c)
{
	struct grpc_stream *s = c->data;

	assert(c->env->input >= s->input.size && c->env->judging >= s->judging);
	set_judging(c, false);
	c->env->input -= s->input.size;
	buf_free(&s->input);
	grpc_end(c);
}
