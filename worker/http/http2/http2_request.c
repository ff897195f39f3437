#include <assert.h>
#include <endian.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/format/grpc_wire.h"
#include "worker/http/http2/http2_conn.h"
#include "worker/http/refusal.h"

/* Turns what has arrived on the streams into calls of the server's handlers, and gives the client credit for more. */

static struct request *request_of_stream(const struct http2_stream *st)
{
	struct request *q = &st->conn->server->request;

	http2_head_request(&st->head, q);
	q->body = buf_bytes(&st->body);
	return q;
}

static void refuse_http2(struct http2_stream *st, enum err e, const char *why)
{
	struct server_core *s = st->conn->server;

	response_clear(&s->response);
	s->handlers->refuse(s->arg, &st->exchange, request_of_stream(st), e, bytes_text(why), &s->response);
	http2_stream_release_input(st);
	http2_answer_whole(st, &s->response);
}

static void refuse_http2_at(struct http2_stream *st, enum limit which, const char *why)
{
	st->exchange.refused_by = which;
	refuse_http2(st, ERR_BUSY, why);
}

static void credit_stream(struct http2_stream *st)
{
	if (st->uncredited > 0 && !st->ended) {
		http2_must(nghttp2_session_consume_stream(st->conn->session, st->id, st->uncredited));
		http2_allow_body(st->conn, st->uncredited);
	}
	st->uncredited = 0;
}

static void wait_for_release(struct http2_stream *st)
{
	http2_stream_queue(st, &st->conn->waiting);
	core_hold(st->conn->server, &st->conn->connection);
	core_note(st->conn->server, &st->exchange, core_holding_limit(st->conn->server));
}

/* --- limits --- */

/* Small requests wait behind work only while the server's buffers have less than this part of their limit. */
#define BEHIND_WORK_PART 4

/* The stream itself does not count, so a connection can always have one request of any size. */
static bool has_used_its_share(const struct http2_stream *st)
{
	const struct http2 *c = st->conn;

	return c->buffered - st->charge.buffered >
	       limit_size(LIMIT_CONNECTION_BUFFERS, c->server->options.buffered_max);
}

static void refuse_beyond_share(struct http2_stream *st)
{
	char why[192];

	snprintf(why, sizeof(why),
	    "requests and unsent answers of this connection take %zu bytes, the limit is %zu (half of "
	    "[limits] "
	    "request_bytes); repeat it later",
	    st->conn->buffered,
	    (size_t)limit_size(LIMIT_CONNECTION_BUFFERS, st->conn->server->options.buffered_max));
	refuse_http2_at(st, LIMIT_CONNECTION_BUFFERS, why);
}

/* RFC 9113 §8.1.1. */
static void check_length(struct http2_stream *st)
{
	struct http2_head *h = &st->head;

	if (h->has_length && (st->received > h->length || (st->ended && st->received < h->length)))
		http2_head_fail(
		    h, ERR_BAD_REQUEST, "the body does not have the size that Content-Length gives");
}

static uint64_t expected_bytes(const struct http2_stream *st)
{
	return st->exchange.streamed ? 0 : st->head.has_length ? st->head.length : st->received;
}

/* Returns true if it has refused the request. */
static bool refuse_unfit(struct http2_stream *st)
{
	check_length(st);
	if (st->head.error != ERR_OK)
		refuse_http2(st, st->head.error, st->head.why);
	else if (st->body_pace != PACE_GOOD)
		refuse_http2(
		    st, ERR_SLOW_REQUEST, refusal_slow_body(&st->conn->server->options, st->body_pace));
	else if (expected_bytes(st) > st->body_max)
		refuse_http2(
		    st, ERR_TOO_LARGE, refusal_large_body(st->head.length, st->body_max, st->body_option));
	else if (body_room_is_late(st->conn->server, &st->body_room))
		refuse_http2_at(st, LIMIT_BODY_MEMORY, refusal_no_room(st->conn->server));
	else if (has_used_its_share(st))
		refuse_beyond_share(st);
	return st->phase != HTTP2_RECEIVING_BODY;
}

/* --- from the head to request() --- */

static void examine_head(struct http2_stream *st)
{
	struct http2 *c = st->conn;
	struct server_core *s = c->server;
	struct exchange *x = &st->exchange;
	struct request *q = request_of_stream(st);

	http2_stream_enter(st, HTTP2_RECEIVING_BODY);
	x->authorization = st->head.is_grpc ? authorization_take_grpc(q) : authorization_take(q);
	if (c->refusal != ERR_OK) {
		x->refused_by = core_connection_limit(&x->source);
		http2_head_fail(&st->head, c->refusal, c->refusal_text);
		http2_go_away(c);
	}
	if (st->head.error != ERR_OK)
		return;
	q->body = (struct bytes){ 0 };
	x->streamed = s->handlers->streams != NULL && s->handlers->streams(s->arg, x, q);
	if (!x->streamed)
		st->body_max = s->handlers->body_max(s->arg, x, q, &st->body_option);
}

/* A few compressed bytes can stand for a large body. */
static bool may_be_large(const struct http2_stream *st)
{
	return expected_bytes(st) >= CORE_LARGE_BODY_BYTES ||
	       (st->head.is_compressed && !st->exchange.streamed);
}

static void give_http2_request(struct http2_stream *st)
{
	struct server_core *s = st->conn->server;
	struct request *q = request_of_stream(st);

	assert(!st->given);
	http2_stream_enter(st, HTTP2_AWAITING_ANSWER);
	st->given = true;
	body_room_fit(&st->body_room, st->body.size);
	if (st->exchange.streamed)
		q->body = (struct bytes){ 0 };
	if (may_be_large(st))
		core_give_large(s, &st->exchange, q);
	else
		core_give(s, &st->exchange, q);
	http2_head_release(&st->head);
	if (!st->exchange.streamed)
		http2_stream_drop_body(st);
}

static bool must_wait(const struct http2_stream *st)
{
	struct server_core *s = st->conn->server;

	if (s->resting && st->ended && may_be_large(st))
		return true;
	return core_pauses(s, &st->conn->connection, expected_bytes(st)) &&
	       !s->handlers->passes(s->arg, &st->exchange, request_of_stream(st));
}

/* The end of its own work wakes a connection, so one without any never waits. */
static bool has_much_http2_work(const struct http2 *c)
{
	return c->work > 0 && core_has_much_work(c->server, c->connection.account);
}

/* A connection that needs credit is read on, so thousands may wait. Small ones then begin, before they take the room of answers. */
static bool must_wait_behind_work(const struct http2_stream *st)
{
	struct server_core *s = st->conn->server;

	if (!has_much_http2_work(st->conn))
		return false;
	if (st->head.fields.size + st->body.size <= EXCHANGE_SMALL_BYTES &&
	    core_buffered(s) + s->elsewhere > s->options.buffered_max / BEHIND_WORK_PART)
		return false;
	return !s->handlers->passes(s->arg, &st->exchange, request_of_stream(st));
}

static void ask_for_body(struct http2_stream *st)
{
	/* A client that has already begun to send the body does not wait for this answer. */
	if (st->head.expects_continue && st->received == 0 && !st->ended)
		http2_answer_continue(st);
	st->head.expects_continue = false;
}

/* Without any length, a body counts as small until it has shown otherwise. */
static size_t guess_body_bytes(const struct http2_stream *st)
{
	uint32_t announced;

	if (st->head.has_length)
		return (size_t)st->head.length;
	if (st->head.is_grpc && st->body.size >= GRPC_PREFIX_BYTES) {
		memcpy(&announced, st->body.data + 1, sizeof(announced));
		if (st->body.size <= (size_t)be32toh(announced) + GRPC_PREFIX_BYTES)
			return MIN((size_t)be32toh(announced) + GRPC_PREFIX_BYTES, st->body_max);
	}
	return st->body.size > BODY_FREE_BYTES ? st->body_max : 0;
}

static void on_stream_body_room(struct memory_allotment *allotment)
{
	struct http2_stream *st =
	    (struct http2_stream *)((char *)allotment - offsetof(struct http2_stream, body_room.allotment));

	http2_stream_wake(st);
	core_ask_flush(st->conn->server, &st->conn->connection);
}

/* A body that has to wait gets no credit. */
static void invite_body(struct http2_stream *st)
{
	struct http2 *c = st->conn;
	size_t size = guess_body_bytes(st);
	const bool has_room =
	    body_room_ask(c->server, &st->body_room, &st->exchange.source, size, on_stream_body_room);

	core_note(c->server, &st->exchange, has_room ? LIMIT_NONE : LIMIT_BODY_MEMORY);
	if (!has_room)
		return;
	if (size > BODY_FREE_BYTES && !st->has_body_window) {
		http2_must(nghttp2_session_set_local_window_size(
		    c->session, NGHTTP2_FLAG_NONE, st->id, HTTP2_BODY_WINDOW));
		http2_allow_body(c, HTTP2_BODY_WINDOW - HTTP2_STREAM_WINDOW);
		st->has_body_window = true;
		/* Each doubling would copy the body. Its limit is only a guess of its size. */
		if (size < st->body_max && size > st->body.size)
			buf_reserve_exactly(&st->body, size - st->body.size);
	}
	ask_for_body(st);
	credit_stream(st);
}

static void advance_request(struct http2_stream *st)
{
	struct server_core *s = st->conn->server;
	bool waits, is_ready = st->ended || st->exchange.streamed;

	if (refuse_unfit(st))
		return;
	waits = must_wait(st);
	if (!waits && is_ready && !must_wait_behind_work(st)) {
		ask_for_body(st);
		give_http2_request(st);
	} else if (core_lacks_room(s, st->charge.account)) {
		refuse_http2_at(st, LIMIT_BUFFERS, refusal_full(s));
	} else if (waits) {
		wait_for_release(st);
	} else if (is_ready) {
		core_note(s, &st->exchange, LIMIT_WORK);
		http2_stream_queue(st, &st->conn->behind_work);
	} else {
		invite_body(st);
	}
}

/* --- streamed requests --- */

static void give_body_piece(struct http2_stream *st)
{
	struct server_core *s = st->conn->server;

	assert(st->given && st->exchange.streamed);
	credit_stream(st);
	st->end_reported = st->ended;
	s->handlers->body(s->arg, st->exchange.tag, buf_bytes(&st->body), st->ended);
	buf_free(&st->body);
}

/* The answer may have begun, so only a reset can tell the client of an error. */
static void advance_streamed(struct http2_stream *st)
{
	struct server_core *s = st->conn->server;

	check_length(st);
	if (st->head.error != ERR_OK) {
		http2_stream_reset(st, NGHTTP2_PROTOCOL_ERROR);
		return;
	}
	if (st->body.size == 0 && st->ended == st->end_reported)
		return;
	if (!st->held && !core_pauses(s, &st->conn->connection, st->body.size))
		give_body_piece(st);
	else if (st->body.size > 0 && core_lacks_room(s, st->charge.account))
		http2_stream_cut(st, LIMIT_BUFFERS);
	else if (st->body.size > 0 && has_used_its_share(st))
		http2_stream_cut(st, LIMIT_CONNECTION_BUFFERS);
	else if (!st->held)
		wait_for_release(st);
}

/* --- all that is due --- */

static void report_flow(struct http2_stream *st)
{
	struct server_core *s = st->conn->server;

	assert(st->given);
	st->flowed = false;
	if (st->exchange.endless || http2_stream_unsent(st).size <= SERVER_PIECES_LOW)
		s->handlers->flows(s->arg, st->exchange.tag);
}

/* Each step may change the phase, also through a handler. */
static void work_on_stream(struct http2_stream *st)
{
	struct server_core *s = st->conn->server;

	http2_stream_charge(st);
	if (st->phase == HTTP2_HEAD_RECEIVED)
		examine_head(st);
	if (st->phase == HTTP2_RECEIVING_BODY)
		advance_request(st);
	if (st->exchange.streamed &&
	    (st->phase == HTTP2_AWAITING_ANSWER || st->phase == HTTP2_SENDING_PIECES))
		advance_streamed(st);
	if (st->phase == HTTP2_SENDING_PIECES && st->flowed)
		report_flow(st);
	if (st->phase == HTTP2_ENDED && st->given) {
		st->given = false;
		s->handlers->gone(s->arg, st->exchange.tag);
	}
	if (st->phase == HTTP2_SENDING_FINAL || st->phase == HTTP2_ANSWER_SENT)
		credit_stream(st); /* without credit a client may be unable to end its request */
	if (st->phase >= HTTP2_SENDING_FINAL)
		http2_stream_release_input(st);
	if (st->closed)
		http2_stream_free(st);
	else
		http2_stream_charge(st);
}

/* A held stream must not stop the others, so the connection's window opens at once. A pause is meant for all of them. */
static void credit_connection(struct http2 *c)
{
	if (c->uncredited == 0 || c->phase >= HTTP2_LINGER)
		return;
	if (c->server->paused) {
		core_hold(c->server, &c->connection);
		return;
	}
	http2_must(nghttp2_session_consume_connection(c->session, c->uncredited));
	c->uncredited = 0;
}

/* A dead connection is freed at the next flush, so nothing of it can wait. */
static bool must_yield(const struct http2_stream *st)
{
	bool has_input = st->phase <= HTTP2_RECEIVING_BODY || (st->body.size > 0 && !st->held);

	return has_input && st->conn->phase != HTTP2_DEAD && slices_is_over(&st->conn->server->slices);
}

/* That follows every event of a watch. */
static bool has_only_flowed(const struct http2_stream *st)
{
	return st->phase == HTTP2_SENDING_PIECES && st->exchange.endless && st->body.size == 0 &&
	       (!st->exchange.streamed || st->ended == st->end_reported);
}

static struct http2_stream *next_due_stream(const struct http2 *c)
{
	if (TAILQ_EMPTY(&c->behind_work) || has_much_http2_work(c))
		return TAILQ_FIRST(&c->due);
	return TAILQ_FIRST(&c->behind_work);
}

/* No more is read while input waits, because its bytes are not charged yet. Requests behind work keep the next ones with their client,
 * where none is refused. But the credit for answers comes behind those. */
static void leave_rest_due(struct http2 *c)
{
	bool has_rest = next_due_stream(c) != NULL;
	bool holds = has_rest || (!TAILQ_EMPTY(&c->behind_work) &&
				     nghttp2_session_get_remote_window_size(c->session) > 0);

	if (holds != c->io.held)
		conn_io_hold(&c->io, holds);
	if (has_rest)
		core_ask_flush(c->server, &c->connection);
}

bool http2_work(struct http2 *c)
{
	struct http2_stream *st;
	bool calls = false;

	if (c->working)
		return false;
	c->working = true;
	credit_connection(c);
	for (bool first = true; (st = next_due_stream(c)) != NULL && (first || !must_yield(st));
	    first = false) {
		calls |= (st->given || st->phase < HTTP2_AWAITING_ANSWER) && !has_only_flowed(st);
		http2_stream_queue(st, NULL);
		work_on_stream(st);
	}
	leave_rest_due(c);
	c->working = false;
	return calls;
}
