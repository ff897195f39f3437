#include <sys/param.h>

#include "worker/http/http2/http2_conn.h"

/* Enough to open a stream and to cancel it, four times in a row. */
#define BUDGET_EACH_STREAM (HTTP2_FRAME_COST * 8)

/* A thousand frames a second. */
#define BUDGET_EACH_MS HTTP2_FRAME_COST

/* A stream has at most a head, trailers, a window update and a reset in the library's queue. */
#define QUEUED_FRAMES_EACH_STREAM ((size_t)4)

/* The credit that finished streams have left unused must not add up for ever. */
#define BODY_CREDIT_MAX ((size_t)HTTP2_BODY_WINDOW * SERVER_STREAMS_MAX)

void http2_go_away(struct http2 *c)
{
	if (c->phase >= HTTP2_LEAVING)
		return;
	c->phase = HTTP2_LEAVING;
	http2_must(nghttp2_submit_goaway(c->session, NGHTTP2_FLAG_NONE,
	    nghttp2_session_get_last_proc_stream_id(c->session), NGHTTP2_NO_ERROR, NULL, 0));
	core_ask_flush(c->server, &c->connection);
}

static void close_http2_streams(struct http2 *c, enum http2_phase next)
{
	struct http2_stream *st;

	c->phase = next;
	TAILQ_FOREACH (st, &c->streams, link) {
		if (!st->closed)
			nghttp2_session_set_stream_user_data(c->session, st->id, NULL);
		http2_stream_close(st);
	}
	core_ask_flush(c->server, &c->connection);
}

void http2_linger(struct http2 *c)
{
	if (c->phase >= HTTP2_LINGER)
		return;
	c->deadline = instant_add(loop_now(c->server->loop), span_ms(CORE_LINGER_MS));
	close_http2_streams(c, HTTP2_LINGER);
}

void http2_die(struct http2 *c)
{
	close_http2_streams(c, HTTP2_DEAD);
	core_charge(c->server, &c->charge, c->charge.buffered, 0, 0);
}

void http2_cut_off(struct http2 *c)
{
	c->server->cut_off++;
	conn_io_reset(&c->io);
	http2_die(c);
}

void http2_spend(struct http2 *c, int64_t cost)
{
	c->budget -= cost;
}

void http2_allow_body(struct http2 *c, size_t bytes)
{
	c->body_credit = MIN(c->body_credit + bytes, BODY_CREDIT_MAX);
}

void http2_check_budget(struct http2 *c)
{
	int64_t ms = span_to_ms(instant_between(c->budget_filled, loop_now(c->server->loop)));

	/* The budget counts from its most, so that a zeroed one is full. */
	c->budget_filled = instant_add(c->budget_filled, span_ms(ms));
	c->budget += ms * BUDGET_EACH_MS;
	if (c->budget > 0)
		c->budget = 0;
	if (c->budget >= -BUDGET_EACH_STREAM * c->streams_max &&
	    nghttp2_session_get_outbound_queue_size(c->session) <= QUEUED_FRAMES_EACH_STREAM * c->streams_max)
		return;
	c->server->http2.floods++;
	http2_must(nghttp2_session_terminate_session(c->session, NGHTTP2_ENHANCE_YOUR_CALM));
	http2_linger(c);
}
