#include <assert.h>

#include "common/text/text.h"
#include "worker/http/compose.h"

/*
 * The operations of an exchange on an HTTP/1.1 connection. An answer in pieces is sent in chunks (RFC 9112 §7.1). An
 * HTTP/1.0 client gets the plain bytes, and the end of the connection ends the answer.
 *
 * An operation that ends the exchange calls conn_work() last, which begins the next request or frees the connection.
 */

static struct conn *conn_of(const struct exchange *x)
{
	return (struct conn *)((uintptr_t)x - offsetof(struct conn, exchange));
}

static bool is_chunked(const struct conn *c)
{
	return !c->framing.http_1_0;
}

static bool send_or_end(struct conn *c, struct bytes head, struct bytes piece)
{
	if (conn_send(c, head, piece))
		return true;
	conn_work(c);
	return false;
}

static void answer_conn(struct exchange *x, const struct response *r)
{
	struct conn *c = conn_of(x);

	conn_give_answer(c, r);
	conn_work(c);
}

static bool begin_pieces(struct exchange *x, const struct response *r)
{
	struct conn *c = conn_of(x);
	struct server_core *s = c->server;

	assert(c->phase == CONN_BUSY && r->stream && !c->head_only);
	c->closing = c->closing || s->stopping || !c->framing.keep_alive || !is_chunked(c);
	c->chunk_begun = false;
	c->phase = CONN_PIECES;
	if (x->endless) {
		conn_set_deadline(c, s->options.silence);
		conn_io_limit_kernel(&c->io);
		core_count_endless(s, &c->charge, true);
	}
	/* server_shed() must learn of every bit of progress. */
	conn_io_set_low(&c->io, x->endless ? SIZE_MAX : SERVER_PIECES_LOW);
	compose_head(s, c, r);
	return send_or_end(c, buf_bytes(&s->out), (struct bytes){ 0 });
}

/* Some clients pass a chunk on only when they have its final CRLF, and the next piece may not come for long. */
static bool send_whole_chunk(struct conn *c, struct bytes piece)
{
	struct buf *out = &c->server->out;
	size_t zeros = 0;

	text_put_hex64(out, piece.size);
	while (out->data[zeros] == '0')
		zeros++;
	buf_consume(out, zeros);
	buf_append_text(out, "\r\n");
	buf_append(out, piece);
	buf_append_text(out, "\r\n");
	return send_or_end(c, buf_bytes(out), (struct bytes){ 0 });
}

static bool send_chunk(struct exchange *x, struct bytes piece)
{
	struct conn *c = conn_of(x);
	struct buf *out = &c->server->out;

	assert(c->phase == CONN_PIECES && piece.size > 0);
	buf_clear(out);
	if (is_chunked(c) && x->endless)
		return send_whole_chunk(c, piece);
	/* The CRLF after a chunk is sent with the next one, so that each piece takes one system call. */
	if (is_chunked(c))
		buf_printf(out, "%s%zx\r\n", c->chunk_begun ? "\r\n" : "", piece.size);
	c->chunk_begun = true;
	return send_or_end(c, buf_bytes(out), piece);
}

static void finish_pieces(struct exchange *x, struct bytes trailers)
{
	struct conn *c = conn_of(x);
	const char *end = c->chunk_begun ? "\r\n0\r\n\r\n" : "0\r\n\r\n";

	(void)trailers;
	assert(c->phase == CONN_PIECES);
	if (is_chunked(c) && !send_or_end(c, bytes_text(end), (struct bytes){ 0 }))
		return;
	conn_io_set_low(&c->io, 0);
	/* The server may have begun to stop after the head was sent. Then close, although the head did not announce
	 * it. */
	c->closing = c->closing || c->server->stopping;
	conn_end_answer(c);
	conn_work(c);
}

/* A missing final chunk tells the client that the answer is incomplete. Without chunks only a reset can. */
static void break_pieces(struct exchange *x)
{
	struct conn *c = conn_of(x);

	assert(c->phase == CONN_PIECES);
	if (!is_chunked(c))
		conn_io_reset(&c->io);
	conn_die(c);
	conn_work(c);
}

static size_t unsent_of_conn(const struct exchange *x)
{
	return conn_io_unsent(&conn_of(x)->io);
}

static bool is_conn_plain_loopback(const struct exchange *x)
{
	return !x->tls && conn_io_is_loopback(&conn_of(x)->io);
}

const struct exchange_ops conn_exchange_ops = {
	.answer = answer_conn,
	.begin = begin_pieces,
	.piece = send_chunk,
	.finish = finish_pieces,
	.break_off = break_pieces,
	.unsent = unsent_of_conn,
	.is_plain_loopback = is_conn_plain_loopback,
};
