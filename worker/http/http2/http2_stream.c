#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>

#include "common/report/log.h"
#include "worker/http/http2/http2_conn.h"

/* The memory of a stream without its buffers, here and in the library. */
#define STREAM_BYTES ((size_t)1024)
/* Holds the longest name of a principal, and a token. */
#define SECRET_BODY_BYTES ((size_t)256)

bool http2_must(int result)
{
	if (result != 0 && nghttp2_is_fatal(result))
		fatalx(EX_SOFTWARE, "nghttp2 has failed: %s", nghttp2_strerror(result));
	return result == 0;
}

static void shed_http2_stream(struct charge *charge)
{
	http2_stream_cut_off((struct http2_stream *)((char *)charge - offsetof(struct http2_stream, charge)));
}

struct http2_stream *http2_stream_new(struct http2 *c, int32_t id)
{
	struct http2_stream *st = xmalloc(sizeof(*st));

	*st = (struct http2_stream){ .exchange = c->model,
		.conn = c,
		.id = id,
		.charge = { .account = c->connection.account, .shed = shed_http2_stream } };
	TAILQ_INSERT_TAIL(&c->streams, st, link);
	c->server->http2.streams++;
	return st;
}

static void set_stream_charge(struct http2_stream *st, size_t buffered, size_t unsent, size_t backlog)
{
	struct http2 *c = st->conn;

	if (buffered == st->charge.buffered && unsent == st->charge.unsent &&
	    backlog == st->charge.backlog.amount)
		return;
	c->buffered = c->buffered - st->charge.buffered + buffered;
	core_charge(c->server, &st->charge, buffered, unsent, backlog);
}

static void count_endless_stream(struct http2_stream *st, bool endless)
{
	if (endless == st->charge.endless)
		return;
	/* Other bodies cannot wait for the end of an endless exchange. */
	body_room_release(&st->body_room);
	st->conn->endless = st->conn->endless - st->charge.endless + endless;
	core_count_endless(st->conn->server, &st->charge, endless);
}

void http2_stream_cut(struct http2_stream *st, enum limit which)
{
	core_log_cut(st->conn->server, st->charge.account, which);
	http2_stream_reset(st, NGHTTP2_ENHANCE_YOUR_CALM);
}

void http2_stream_count_work(struct http2_stream *st, size_t bytes)
{
	struct http2 *c = st->conn;

	if (bytes < st->work && !TAILQ_EMPTY(&c->behind_work))
		core_ask_flush(c->server, &c->connection);
	c->work = c->work - st->work + bytes;
	account_count(&c->server->accounts, c->connection.account, LIMIT_WORK, st->work, bytes);
	st->work = bytes;
}

void http2_stream_free(struct http2_stream *st)
{
	struct http2 *c = st->conn;

	http2_stream_release_input(st);
	http2_stream_release_output(st);
	set_stream_charge(st, 0, 0, 0);
	count_endless_stream(st, false);
	http2_stream_count_work(st, 0);
	memory_allotment_release(&st->exchange.allotment);
	buf_free(&st->trailers);
	buf_free(&st->exchange.head);
	exchange_forget_token(&st->exchange);
	http2_stream_queue(st, NULL);
	TAILQ_REMOVE(&c->streams, st, link);
	c->server->http2.streams--;
	c->active = loop_now(c->server->loop);
	free(st);
}

void http2_stream_enter(struct http2_stream *st, enum http2_stream_phase phase)
{
	assert(phase >= st->phase);
	st->phase = phase;
}

void http2_stream_queue(struct http2_stream *st, struct http2_streams *queue)
{
	if (st->queue != NULL)
		TAILQ_REMOVE(st->queue, st, in_queue);
	st->queue = queue;
	if (queue != NULL)
		TAILQ_INSERT_TAIL(queue, st, in_queue);
}

void http2_stream_wake(struct http2_stream *st)
{
	if (st->queue != &st->conn->due)
		http2_stream_queue(st, &st->conn->due);
}

struct bytes http2_stream_unsent(const struct http2_stream *st)
{
	struct bytes all = st->shared != NULL ? shared_body_bytes(st->shared) : buf_bytes(&st->out);

	return all.size > 0 ? bytes_from(all, st->out_at) : all;
}

void http2_stream_add_body(struct http2_stream *st, struct bytes more)
{
	if (st->body.size == 0 && more.size < SECRET_BODY_BYTES)
		buf_reserve_exactly(&st->body, SECRET_BODY_BYTES);
	buf_append(&st->body, more);
}

void http2_stream_drop_body(struct http2_stream *st)
{
	if (st->body.size <= SECRET_BODY_BYTES)
		buf_wipe(&st->body);
	buf_free(&st->body);
}

void http2_stream_release_input(struct http2_stream *st)
{
	body_room_release(&st->body_room);
	http2_head_release(&st->head);
	http2_stream_drop_body(st);
}

void http2_stream_release_output(struct http2_stream *st)
{
	if (st->out_at > 0)
		frames_recall(&st->conn->server->frames);
	if (st->secret)
		buf_wipe(&st->out);
	buf_free(&st->out);
	if (st->shared != NULL)
		core_unshare(st->conn->server, &st->shared);
	st->out_at = 0;
}

/* The handlers count the exchanges that they have. The server counts a shared body by itself. */
void http2_stream_charge(struct http2_stream *st)
{
	size_t waiting = st->shared != NULL || st->exchange.budgeted ? 0 : http2_stream_unsent(st).size;
	size_t unsent = st->exchange.endless ? 0 : waiting;
	size_t own = st->given ? 0 : STREAM_BYTES;

	set_stream_charge(st,
	    own + st->head.fields.size + body_room_excess(&st->body_room, st->body.size) + unsent, unsent,
	    waiting - unsent);
	count_endless_stream(st, st->given && st->exchange.endless);
}

/* The input stays until the stream is due, because a handler may be reading it. */
static void end_http2_stream(struct http2_stream *st)
{
	http2_stream_enter(st, HTTP2_ENDED);
	http2_stream_release_output(st);
	http2_stream_charge(st);
	http2_stream_wake(st);
}

void http2_stream_close(struct http2_stream *st)
{
	st->closed = true;
	end_http2_stream(st);
}

void http2_stream_reset(struct http2_stream *st, nghttp2_error_code code)
{
	struct http2 *c = st->conn;

	if (st->phase == HTTP2_ENDED)
		return;
	http2_must(nghttp2_submit_rst_stream(c->session, NGHTTP2_FLAG_NONE, st->id, code));
	end_http2_stream(st);
	core_ask_flush(c->server, &c->connection);
}

void http2_stream_cut_off(struct http2_stream *st)
{
	st->conn->server->cut_off++;
	/* gRPC's clients take CANCEL for their own wish, and would not resume a watch. */
	http2_stream_reset(st, st->exchange.endless ? NGHTTP2_INTERNAL_ERROR : NGHTTP2_CANCEL);
}
