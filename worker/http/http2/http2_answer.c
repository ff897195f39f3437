#include <assert.h>
#include <string.h>
#include <sys/param.h>

#include "common/threshold.h"
#include "worker/http/compose.h"
#include "worker/http/http2/http2_conn.h"

/*
 * The operations of an exchange on an HTTP/2 stream. They copy or move the answer into the stream, and the flush at the end of the
 * turn writes as much as the client's windows allow. The stream may be over already, with its gone() still to come.
 */

/* A smaller body is not worth the search for an equal one. */
#define SHARED_BYTES_MIN threshold((size_t)64 * 1024, 1)
/* The last frame of a write may go this far beyond HTTP2_WRITE_BYTES, so that it is never tiny. */
#define WRITE_EXCESS_BYTES ((size_t)1024)
_Static_assert(HTTP2_WRITE_BYTES >= CORE_LARGE_WRITE_BYTES, "core_send() must know a full write");

static struct http2_stream *stream_of_exchange(const struct exchange *x)
{
	return (struct http2_stream *)((const char *)x - offsetof(struct http2_stream, exchange));
}

/* --- headers --- */

static void append_pair(struct buf *pairs, struct bytes name, struct bytes value)
{
	const nghttp2_nv pair = { (uint8_t *)name.data, (uint8_t *)value.data, name.size, value.size,
		NGHTTP2_NV_FLAG_NONE };

	buf_append(pairs, bytes_of(&pair, sizeof(pair)));
}

struct pairs {
	const nghttp2_nv *list;
	size_t count;
};

/* `status` is 0 for trailers. Valid until the next call. The library copies the pairs, and puts their names in lower case. */
static struct pairs make_pairs(struct server_core *s, int status, struct bytes lines)
{
	static char digits[3];
	struct header h;

	buf_clear(&s->pairs);
	if (status != 0) {
		for (size_t i = sizeof(digits); i-- > 0; status /= 10)
			digits[i] = (char)('0' + status % 10);
		append_pair(&s->pairs, bytes_text(":status"), bytes_of(digits, sizeof(digits)));
	}
	while (header_next(&lines, &h))
		append_pair(&s->pairs, h.name, h.value);
	return (struct pairs){ (const nghttp2_nv *)s->pairs.data, s->pairs.size / sizeof(nghttp2_nv) };
}

void http2_answer_continue(struct http2_stream *st)
{
	struct pairs p = make_pairs(st->conn->server, 100, (struct bytes){ 0 });

	http2_must(nghttp2_submit_headers(
	    st->conn->session, NGHTTP2_FLAG_NONE, st->id, NULL, p.list, p.count, NULL));
}

/* --- the body --- */

/* Tells the library how much its next DATA frame has. It gets no bytes: http2_answer_write() follows. */
static ssize_t measure_data(nghttp2_session *session, int32_t id, uint8_t *unused, size_t most,
    uint32_t *flags, nghttp2_data_source *source, void *arg)
{
	struct http2_stream *st = nghttp2_session_get_stream_user_data(session, id);
	size_t size;

	(void)unused, (void)source, (void)arg;
	if (st == NULL || st->phase == HTTP2_ENDED)
		return NGHTTP2_ERR_DEFERRED;
	most = MIN(most, HTTP2_WRITE_BYTES + WRITE_EXCESS_BYTES - st->conn->server->frames.all.size);
	size = http2_stream_unsent(st).size;
	if (size == 0 && st->phase == HTTP2_SENDING_PIECES) {
		st->deferred = true;
		return NGHTTP2_ERR_DEFERRED;
	}
	*flags |= NGHTTP2_DATA_FLAG_NO_COPY;
	if (size > most || st->phase == HTTP2_SENDING_PIECES)
		return (ssize_t)(size > most ? most : size);
	*flags |= NGHTTP2_DATA_FLAG_EOF;
	if (st->trailers.size > 0) {
		struct pairs p = make_pairs(st->conn->server, 0, buf_bytes(&st->trailers));

		*flags |= NGHTTP2_DATA_FLAG_NO_END_STREAM;
		http2_must(nghttp2_submit_trailer(session, id, p.list, p.count));
	}
	return (ssize_t)size;
}

void http2_answer_write(struct http2_stream *st, size_t size)
{
	struct http2 *c = st->conn;
	struct bytes unsent = http2_stream_unsent(st);

	assert(size <= unsent.size);
	/* TLS would join the parts anyway. */
	if (st->exchange.tls || size == unsent.size)
		buf_append(&c->server->frames.all, bytes_of(unsent.data, size));
	else
		frames_lend(&c->server->frames, bytes_of(unsent.data, size));
	c->io.secret |= st->secret;
	c->finite |= !st->exchange.endless;
	c->sent += size;
	http2_ping_note_output(c, 0);
	st->sent += size;
	st->out_at += size;
	if (size == unsent.size) /* an idle watch holds no buffer */
		http2_stream_release_output(st);
	http2_stream_charge(st);
	if (st->phase == HTTP2_SENDING_PIECES) {
		st->flowed = true;
		http2_stream_wake(st);
	}
}

static void note_output(struct http2_stream *st)
{
	struct http2 *c = st->conn;

	if (st->deferred)
		http2_must(nghttp2_session_resume_data(c->session, st->id));
	st->deferred = false;
	st->grew_in = c->flushes;
	http2_ping_note_output(c, http2_stream_unsent(st).size);
	http2_stream_charge(st);
	core_ask_flush(c->server, &c->connection);
}

static void submit_head(struct http2_stream *st, const struct response *r, bool has_more)
{
	static const nghttp2_data_provider provider = { .read_callback = measure_data };
	struct http2 *c = st->conn;
	struct pairs p = make_pairs(c->server, r->status, compose_lines(c->server, &st->exchange, r));

	http2_must(nghttp2_submit_response(c->session, st->id, p.list, p.count, has_more ? &provider : NULL));
	buf_free(&st->exchange.head);
	pace_end(&st->pace);
	note_output(st);
}

void http2_answer_whole(struct http2_stream *st, const struct response *r)
{
	struct bytes body =
	    st->head.method == METHOD_HEAD || r->status == 304 ? (struct bytes){ 0 } : r->body;

	http2_stream_enter(st, HTTP2_SENDING_FINAL);
	st->secret = r->secret;
	if (body.size >= SHARED_BYTES_MIN && !r->secret && !st->exchange.endless)
		core_share(st->conn->server, &st->shared, body, r->movable, &st->exchange.allotment);
	else if (r->movable != NULL && body.size > 0 && !r->secret)
		buf_move(&st->out, r->movable);
	else
		buf_append(&st->out, body);
	buf_append(&st->trailers, buf_bytes(&r->trailers));
	submit_head(st, r, body.size > 0 || r->trailers.size > 0);
}

/* --- the operations --- */

/* Returns true if the stream can still send. Otherwise the exchange ends with this operation. */
static bool enter_sending_phase(struct http2_stream *st, enum http2_stream_phase phase)
{
	assert(st->given && (st->phase == phase || st->phase == HTTP2_ENDED));
	st->given = st->phase == phase;
	return st->given;
}

/* The stream may stay for as long as its client likes, so its work ends here. */
static void take_exchange_back(struct http2_stream *st)
{
	st->given = false;
	http2_stream_count_work(st, 0);
}

static void answer_http2(struct exchange *x, const struct response *r)
{
	struct http2_stream *st = stream_of_exchange(x);

	assert(!r->stream || st->head.method == METHOD_HEAD);
	if (enter_sending_phase(st, HTTP2_AWAITING_ANSWER)) {
		take_exchange_back(st);
		http2_answer_whole(st, r);
	}
	if (r->secret)
		buf_wipe(&r->own);
}

static bool begin_http2(struct exchange *x, const struct response *r)
{
	struct http2_stream *st = stream_of_exchange(x);
	struct http2 *c = st->conn;

	assert(r->stream && st->head.method != METHOD_HEAD);
	if (!enter_sending_phase(st, HTTP2_AWAITING_ANSWER))
		return false;
	if (x->endless)
		conn_io_limit_kernel(&c->io);
	http2_stream_enter(st, HTTP2_SENDING_PIECES);
	submit_head(st, r, true);
	return true;
}

static bool add_http2_piece(struct exchange *x, struct bytes piece)
{
	struct http2_stream *st = stream_of_exchange(x);

	assert(piece.size > 0);
	if (!enter_sending_phase(st, HTTP2_SENDING_PIECES))
		return false;
	/* Drop the sent bytes only when they are half of the buffer, so that each byte is moved at most once on average. */
	if (st->out_at > st->out.size / 2) {
		buf_consume(&st->out, st->out_at);
		st->out_at = 0;
	}
	buf_append(&st->out, piece);
	note_output(st);
	return true;
}

static bool move_http2_piece(struct exchange *x, struct buf *piece)
{
	struct http2_stream *st = stream_of_exchange(x);

	if (st->out.size > 0)
		return add_http2_piece(x, buf_bytes(piece));
	if (!enter_sending_phase(st, HTTP2_SENDING_PIECES))
		return false;
	buf_move(&st->out, piece);
	note_output(st);
	return true;
}

static void finish_http2(struct exchange *x, struct bytes trailers)
{
	struct http2_stream *st = stream_of_exchange(x);

	if (!enter_sending_phase(st, HTTP2_SENDING_PIECES))
		return;
	take_exchange_back(st);
	http2_stream_enter(st, HTTP2_SENDING_FINAL);
	buf_append(&st->trailers, trailers);
	note_output(st);
}

static void break_http2(struct exchange *x)
{
	struct http2_stream *st = stream_of_exchange(x);

	if (!enter_sending_phase(st, HTTP2_SENDING_PIECES))
		return;
	take_exchange_back(st);
	http2_stream_reset(st, NGHTTP2_INTERNAL_ERROR);
}

static void hold_http2(struct exchange *x, bool held)
{
	struct http2_stream *st = stream_of_exchange(x);

	if (st->held && !held) {
		http2_stream_wake(st);
		core_ask_flush(st->conn->server, &st->conn->connection);
	}
	st->held = held;
}

static size_t unsent_of_http2(const struct exchange *x)
{
	return http2_stream_unsent(stream_of_exchange(x)).size;
}

static bool is_http2_plain_loopback(const struct exchange *x)
{
	return !x->tls && conn_io_is_loopback(&stream_of_exchange(x)->conn->io);
}

static void count_http2_work(struct exchange *x, size_t bytes)
{
	http2_stream_count_work(stream_of_exchange(x), bytes);
}

const struct exchange_ops http2_exchange_ops = {
	.answer = answer_http2,
	.begin = begin_http2,
	.piece = add_http2_piece,
	.move_piece = move_http2_piece,
	.finish = finish_http2,
	.break_off = break_http2,
	.hold = hold_http2,
	.count_work = count_http2_work,
	.unsent = unsent_of_http2,
	.is_plain_loopback = is_http2_plain_loopback,
};
