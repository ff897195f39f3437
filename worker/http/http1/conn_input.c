#include "worker/http/http1/conn.h"

#include <assert.h>

#include "worker/http/http2/http2.h"
#include "worker/http/refusal.h"

/* Parses requests from the bytes that have arrived. */

_Static_assert(SERVER_HEAD_BYTES_MAX < CONN_IO_BYTES_AGAIN, "reading must not stop within a head");

/* The buffers are not kept for the next request, which may be a watch that stays for days. */
static void release_body(struct conn *c)
{
	buf_free(&c->head);
	buf_free(&c->body);
	conn_charge(c);
}

static void await_answer(struct conn *c)
{
	c->phase = CONN_BUSY;
	c->deadline = INSTANT_NEVER;
	pace_end(&c->pace);
}

static void begin_body(struct conn *c, struct bytes head)
{
	static const char go_on[] = "HTTP/1.1 100 Continue\r\n\r\n";

	assert(c->head.size == 0 && c->body.size == 0);
	c->phase = CONN_BODY;
	c->chunks = (struct chunks){ 0 };
	c->deadline = INSTANT_NEVER;
	pace_end(&c->pace);
	buf_append(&c->head, head);
	conn_io_drop(&c->io, head.size);
	/* A client that has already begun to send the body does not wait for this answer. */
	if (c->framing.expects_continue && conn_io_input(&c->io).size == 0)
		conn_send(c, bytes_text(go_on), (struct bytes){ 0 });
}

/* Stops reading until the server releases the connection. Input that has arrived stays in the buffer, and is parsed again from its
 * start. */
static void hold_conn(struct conn *c)
{
	conn_io_hold(&c->io, true);
	core_hold(c->server, &c->connection);
	core_note(c->server, &c->exchange, core_holding_limit(c->server));
	c->deadline = INSTANT_NEVER;
	c->search = (struct head_search){ 0 };
}

/* The input begins with a complete head. */
static void begin_request(struct conn *c, struct bytes in, size_t head_size)
{
	struct server_core *s = c->server;
	struct request *q = &s->request;
	struct bytes head = bytes_of(in.data, head_size);
	const char *why;
	enum err e = head_parse(head, q, &c->framing, &why);

	c->head_only = q->method == METHOD_HEAD;
	if (e != ERR_OK) {
		conn_refuse(c, q, e, bytes_text(why));
		return;
	}
	if (c->framing.chunked || c->framing.body_bytes > 0)
		c->body_max = s->handlers->body_max(s->arg, &c->exchange, q, &c->body_option);
	if (c->framing.body_bytes > c->body_max) {
		conn_refuse(c, q, ERR_TOO_LARGE,
		    bytes_text(refusal_large_body(c->framing.body_bytes, c->body_max, c->body_option)));
		return;
	}
	if (core_pauses(s, &c->connection, c->framing.body_bytes) &&
	    !s->handlers->passes(s->arg, &c->exchange, q)) {
		hold_conn(c);
		return;
	}
	/* Not earlier, because a held head is parsed again. Not later, because begin_body() copies the head. */
	c->exchange.authorization = authorization_take(q);
	if (!c->framing.chunked && c->framing.body_bytes <= in.size - head_size) {
		/* The common case. The request points into the input, so the input is dropped only afterwards. */
		size_t body_size = (size_t)c->framing.body_bytes;

		q->body = bytes_of(in.data + head_size, body_size);
		await_answer(c);
		core_give(s, &c->exchange, q);
		conn_io_drop(&c->io, head_size + body_size);
	} else
		begin_body(c, head);
}

void conn_refuse_unread(struct conn *c, enum err e, const char *why)
{
	struct request *q = &c->server->request;

	*q = (struct request){ .method = METHOD_OTHER };
	c->head_only = false;
	c->framing = (struct framing){ 0 };
	conn_refuse(c, q, e, bytes_text(why));
}

/* Skips empty lines before a request (RFC 9112 §2.2). Returns the rest of the input. */
static struct bytes skip_empty_lines(struct conn *c)
{
	struct bytes in = conn_io_input(&c->io);

	while (in.size >= 2 && in.data[0] == '\r' && in.data[1] == '\n') {
		conn_io_drop(&c->io, 2);
		in = conn_io_input(&c->io);
	}
	/* A single CR may be the first half of an empty line. */
	return in.size == 1 && in.data[0] == '\r' ? (struct bytes){ 0 } : in;
}

/* Returns true if the input is the preface of HTTP/2, or may become it. After a whole one the connection is dead. */
static bool take_preface(struct conn *c, struct bytes in)
{
	const struct bytes preface = bytes_text(HTTP2_PREFACE);

	if (bytes_begins(in, preface)) {
		http2_take_over(c->server, &c->io, c->exchange.service, c->exchange.source);
		conn_die(c);
		return true;
	}
	c->used = !bytes_begins(preface, in) || c->io.at_end;
	return !c->used;
}

static bool take_head(struct conn *c)
{
	struct bytes in = c->phase == CONN_IDLE ? skip_empty_lines(c) : conn_io_input(&c->io);
	enum head_found found;
	size_t size = 0;

	if (in.size == 0) {
		if (c->io.at_end)
			conn_end(c);
		return false;
	}
	if (c->phase == CONN_IDLE) {
		c->phase = CONN_HEAD;
		conn_set_deadline(c, c->server->options.header);
	}
	if (!c->used && take_preface(c, in))
		return false;
	/* Bytes beyond the limit do not count, or the error would depend on how many have arrived. */
	found = head_find(&c->search,
	    bytes_of(in.data, in.size < SERVER_HEAD_BYTES_MAX ? in.size : SERVER_HEAD_BYTES_MAX), &size);
	if (found == HEAD_BAD)
		conn_refuse_unread(c, ERR_BAD_REQUEST,
		    "every line of the head must end with CR LF, and none may begin with a space");
	else if (found == HEAD_MORE && in.size > SERVER_HEAD_BYTES_MAX)
		/* If the first line has no end yet, the URL is too long and not the headers. */
		conn_refuse_unread(
		    c, c->search.line == 0 ? ERR_KEY_TOO_LONG : ERR_HEADER_TOO_LARGE, HEAD_TOO_LARGE_TEXT);
	else if (found == HEAD_WHOLE)
		begin_request(c, in, size);
	else if (c->io.at_end)
		conn_refuse_unread(c, ERR_SLOW_REQUEST, "the request ended before its head was complete");
	else {
		conn_io_acknowledge(&c->io);
		return false;
	}
	return true;
}

static bool has_large_body(const struct conn *c)
{
	return c->framing.body_bytes >= CORE_LARGE_BODY_BYTES || c->body.size >= CORE_LARGE_BODY_BYTES;
}

/* Parses the head a second time, which cannot fail. Keeping the parsed form while the body arrives would take much more
 * memory. */
static void end_body(struct conn *c)
{
	struct request *q = &c->server->request;
	const char *why;
	enum err e = head_parse(buf_bytes(&c->head), q, &c->framing, &why);

	assert(e == ERR_OK);
	q->body = buf_bytes(&c->body);
	body_room_fit(&c->body_room, c->body.size);
	await_answer(c);
	if (has_large_body(c))
		core_give_large(c->server, &c->exchange, q);
	else
		core_give(c->server, &c->exchange, q);
	/* The request points into both buffers, so they are released only now. */
	release_body(c);
}

static enum chunk_result take_chunks(struct conn *c)
{
	struct bytes in = conn_io_input(&c->io);
	enum chunk_result result;
	size_t used;

	result = chunks_decode(&c->chunks, in, &used, &c->body, c->body_max);
	conn_io_drop(&c->io, used);
	return result;
}

static enum chunk_result take_plain(struct conn *c)
{
	assert(c->body.size <= c->framing.body_bytes);
	/* A large body has room by now, and each doubling would copy it. */
	if (c->framing.body_bytes > BODY_FREE_BYTES)
		buf_reserve_exactly(&c->body, (size_t)c->framing.body_bytes - c->body.size);
	conn_io_take(&c->io, c->framing.body_bytes - c->body.size, &c->body);
	return c->body.size < c->framing.body_bytes ? CHUNK_MORE : CHUNK_DONE;
}

void conn_refuse_body(struct conn *c, enum err e, const char *text)
{
	struct request *q = &c->server->request;
	const char *why;

	/* This head was parsed before. */
	(void)head_parse(buf_bytes(&c->head), q, &c->framing, &why);
	conn_refuse(c, q, e, bytes_text(text));
	release_body(c);
}

static void on_conn_body_room(struct memory_allotment *allotment)
{
	struct conn *c = (struct conn *)((char *)allotment - offsetof(struct conn, body_room.allotment));

	conn_io_hold(&c->io, false);
	core_ask_flush(c->server, &c->connection);
}

/* If not, the connection is not read until there is. A body in chunks counts as small until it has shown otherwise. */
static bool has_room_for_body(struct conn *c)
{
	size_t size = !c->framing.chunked              ? (size_t)c->framing.body_bytes
		      : c->body.size > BODY_FREE_BYTES ? c->body_max
						       : 0;

	if (body_room_ask(c->server, &c->body_room, &c->exchange.source, size, on_conn_body_room))
		return true;
	core_note(c->server, &c->exchange, LIMIT_BODY_MEMORY);
	conn_io_hold(&c->io, true);
	return false;
}

static bool take_body(struct conn *c)
{
	uint64_t size = c->framing.chunked ? c->body_max : c->framing.body_bytes;

	if (core_pauses(c->server, &c->connection, size) || (c->server->resting && has_large_body(c))) {
		hold_conn(c);
		return false;
	}
	if (!has_room_for_body(c))
		return false;
	core_note(c->server, &c->exchange, LIMIT_NONE);
	switch (c->framing.chunked ? take_chunks(c) : take_plain(c)) {
	case CHUNK_DONE:
		end_body(c);
		return true;
	case CHUNK_MORE:
		if (c->io.at_end) {
			conn_refuse_body(
			    c, ERR_SLOW_REQUEST, "the request ended before its body was complete");
			return true;
		}
		conn_io_acknowledge(&c->io);
		if (conn_charge(c))
			return false;
		c->exchange.refused_by = LIMIT_BUFFERS;
		conn_refuse_body(c, ERR_BUSY, refusal_full(c->server));
		return true;
	case CHUNK_BAD:
		conn_refuse_body(c, ERR_BAD_REQUEST, c->chunks.why);
		return true;
	case CHUNK_TOO_LONG:
		conn_refuse_body(c, ERR_HEADER_TOO_LARGE, c->chunks.why);
		return true;
	case CHUNK_TOO_LARGE:
		conn_refuse_body(c, ERR_TOO_LARGE, refusal_large_body(0, c->body_max, c->body_option));
		return true;
	}
	return false;
}

static bool drop_rest(struct conn *c)
{
	conn_io_drop(&c->io, conn_io_input(&c->io).size);
	return false;
}

/* Takes the next step. False when it needs more input, or an event. */
static bool parse_input(struct conn *c)
{
	if (c->io.held)
		return false;
	switch (c->phase) {
	case CONN_IDLE:
	case CONN_HEAD:
		return take_head(c);
	case CONN_BODY:
		return take_body(c);
	case CONN_LINGER:
		return drop_rest(c);
	case CONN_BUSY:
	case CONN_PIECES:
	case CONN_WRITING:
	case CONN_DEAD:
		break;
	}
	return false;
}

/* A client may pipeline thousands of requests that are answered at once. Those that exceed its slice wait for the next. */
static void parse_in_turn(struct conn *c)
{
	struct slices *slices = &c->server->slices;

	if (!slices_enter(&c->connection.task)) {
		slices_defer(&c->connection.task);
		return;
	}
	while (parse_input(c))
		if (c->phase == CONN_IDLE && conn_io_input(&c->io).size > 0 && slices_is_over(slices)) {
			slices_defer(&c->connection.task);
			break;
		}
	slices_leave(slices);
}

/* An answer that is given within parse_input() calls this function again. The inner call returns at once, and the outer
 * loop takes the next request, so pipelined requests don't deepen the stack. */
void conn_work(struct conn *c)
{
	if (c->working)
		return;
	c->working = true;
	if (conn_io_input(&c->io).size > 0)
		parse_in_turn(c);
	else
		while (parse_input(c))
			;
	c->working = false;
	if (c->phase == CONN_DEAD)
		conn_free(c);
}
