#include "worker/http/http2/http2_conn.h"

/*
 * Deadlines and slow clients. An answer can wait for its stream's window, for the connection's window, or for the socket.
 * Each has a pace of its own, so a stream is not blamed while it waits behind others. Endless answers have none.
 */

static enum pace_found check_pace(const struct http2 *c, struct pace *p, bool waits, uint64_t bytes)
{
	const struct pace_rule rule = core_pace_rule(c->server);

	if (waits)
		return pace_look(p, &rule, bytes, loop_now(c->server->loop));
	pace_end(p);
	return PACE_GOOD;
}

static bool has_lasted(const struct http2 *c, struct instant since, struct span time)
{
	return instant_passed(instant_add(since, time), loop_now(c->server->loop));
}

/* The client is not to blame for frames that the server does not read. */
static bool is_unheard(const struct http2 *c)
{
	return c->io.held && !TAILQ_EMPTY(&c->behind_work);
}

/* --- streams --- */

/* During a pause, and while the body waits for room, the client gets no credit. */
static void check_body_pace(struct http2_stream *st)
{
	struct http2 *c = st->conn;
	bool waits = !st->ended && st->queue == NULL && !c->server->paused && !is_unheard(c) &&
		     !memory_allotment_waits(&st->body_room.allotment);

	if (body_room_is_late(c->server, &st->body_room))
		http2_stream_wake(st);
	st->body_pace = check_pace(c, &st->pace, waits, st->received);
	if (st->body_pace == PACE_GOOD)
		return;
	c->server->cut_off++;
	http2_stream_wake(st);
}

static bool has_finite_output(const struct http2_stream *st)
{
	return st->phase == HTTP2_SENDING_FINAL ||
	       (st->phase == HTTP2_SENDING_PIECES && !st->exchange.endless &&
		   http2_stream_unsent(st).size > 0);
}

static void check_answer_pace(struct http2_stream *st)
{
	struct http2 *c = st->conn;
	bool waits = has_finite_output(st) && !is_unheard(c) &&
		     nghttp2_session_get_stream_remote_window_size(c->session, st->id) <= 0;

	if (check_pace(c, &st->pace, waits, st->sent) != PACE_GOOD && !core_spares_readers(c->server))
		http2_stream_cut_off(st);
}

/* Returns true if a stream has output that must leave in time. */
static bool check_stream_timeouts(struct http2 *c)
{
	struct http2_stream *st;
	bool finite = false;

	TAILQ_FOREACH (st, &c->streams, link) {
		/* An exchange may have become endless without any event on its stream. */
		if (st->exchange.endless != st->charge.endless)
			http2_stream_charge(st);
		if (st->phase == HTTP2_RECEIVING_BODY)
			check_body_pace(st);
		else if (st->phase == HTTP2_ANSWER_SENT &&
			 has_lasted(c, st->answered, span_ms(CORE_LINGER_MS)))
			http2_stream_reset(st, NGHTTP2_NO_ERROR);
		else
			check_answer_pace(st);
		finite |= has_finite_output(st) || st->phase == HTTP2_ENDED;
	}
	return finite;
}

/* --- the connection --- */

static bool is_socket_slow(struct http2 *c, bool finite)
{
	bool waits = (finite || c->finite) && conn_io_unsent(&c->io) > 0;
	uint64_t taken = waits ? conn_io_taken(&c->io) : 0;

	return check_pace(c, &c->socket_pace, waits && conn_io_awaits_client(&c->io, taken), taken) !=
	       PACE_GOOD;
}

static bool is_window_slow(struct http2 *c, bool finite)
{
	bool waits = finite && nghttp2_session_get_remote_window_size(c->session) <= 0;

	return check_pace(c, &c->window_pace, waits, c->sent) != PACE_GOOD;
}

/* This takes a system call, so not every sweep does it. */
static bool is_machine_gone(struct http2 *c)
{
	struct span silence = c->server->options.silence;

	if (TAILQ_EMPTY(&c->streams) || !has_lasted(c, c->probed, silence))
		return false;
	c->probed = loop_now(c->server->loop);
	return conn_io_is_unanswered(&c->io, silence);
}

/* No other frame may come before a head is complete (RFC 9113 §4.3), so it stops the whole connection. */
static bool is_head_late(const struct http2 *c)
{
	const struct http2_stream *last = TAILQ_LAST(&c->streams, http2_streams);

	return last != NULL && last->phase == HTTP2_RECEIVING_HEAD &&
	       has_lasted(c, c->head_begun, c->server->options.header);
}

static bool is_idle_too_long(const struct http2 *c)
{
	return TAILQ_EMPTY(&c->streams) && !(c->finite && conn_io_unsent(&c->io) > 0) &&
	       has_lasted(c, c->active, core_idle_time(&c->connection)) &&
	       !core_spares_idle(c->server, &c->io);
}

static void terminate_http2(struct http2 *c, nghttp2_error_code code)
{
	http2_must(nghttp2_session_terminate_session(c->session, code));
	http2_linger(c);
}

void http2_check_timeouts(struct http2 *c)
{
	bool finite;

	if (instant_passed(c->deadline, loop_now(c->server->loop)))
		http2_die(c);
	if (c->phase >= HTTP2_LINGER)
		return;
	if (is_unheard(c))
		c->head_begun = loop_now(c->server->loop);
	finite = check_stream_timeouts(c);
	if ((is_socket_slow(c, finite) || is_window_slow(c, finite)) && !core_spares_readers(c->server)) {
		http2_cut_off(c);
	} else if (is_machine_gone(c)) {
		conn_io_reset(&c->io);
		http2_die(c);
	} else if (is_head_late(c)) {
		c->server->cut_off++;
		terminate_http2(c, NGHTTP2_CANCEL);
	} else if (is_idle_too_long(c))
		terminate_http2(c, NGHTTP2_NO_ERROR);
}
