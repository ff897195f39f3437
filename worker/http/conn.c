#include "worker/http/conn.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* The connection stays open for reading this long after its last answer. The kernel resets a connection that is closed
 * with unread input, and the client could lose the answer. */
#define LINGER_MS 1000

void conn_set_deadline(struct conn *c, struct span s)
{
	c->deadline = instant_add(loop_now(c->server->loop), s);
}

void conn_become_idle(struct conn *c)
{
	c->phase = CONN_IDLE;
	c->exchange.endless = false;
	buf_free(&c->exchange.head);
	c->search = (struct head_search){ 0 };
	conn_set_deadline(c, c->server->options.idle);
}

void conn_die(struct conn *c)
{
	c->phase = CONN_DEAD;
	c->deadline = INSTANT_NEVER;
}

void conn_end(struct conn *c)
{
	conn_io_shut(&c->io);
	conn_die(c);
}

void conn_report_empty(struct server_core *s)
{
	if (s->stopping && s->count + s->arriving == 0)
		s->handlers->empty(s->arg);
}

static void set_backlog(struct conn *c, size_t bytes)
{
	struct server_core *s = c->server;
	bool has_read = bytes < c->backlog;

	if (has_read)
		TAILQ_REMOVE(&s->backlogged, c, in_backlog);
	if (bytes > 0 && (has_read || c->backlog == 0)) {
		TAILQ_INSERT_TAIL(&s->backlogged, c, in_backlog);
		c->backlog_moved = loop_now(s->loop);
	}
	s->backlog = s->backlog - c->backlog + bytes;
	c->backlog = bytes;
}

void conn_share(struct conn *c, struct bytes body)
{
	struct server_core *s = c->server;
	size_t before = s->shared.bytes;

	if (c->shared != NULL)
		shared_body_unref(&s->shared, c->shared);
	c->shared = body.size > 0 ? shared_body_ref(&s->shared, body) : NULL;
	s->buffered = s->buffered - before + s->shared.bytes;
	s->unsent = s->unsent - before + s->shared.bytes;
}

void conn_free(struct conn *c)
{
	struct server_core *s = c->server;

	if (c->io.held)
		TAILQ_REMOVE(&s->held, c, in_held);
	conn_io_close(&c->io);
	conn_share(c, (struct bytes){ 0 });
	set_backlog(c, 0);
	s->buffered -= c->charged;
	s->unsent -= c->charged_unsent;
	buf_free(&c->exchange.names);
	buf_free(&c->exchange.head);
	buf_free(&c->head);
	buf_free(&c->body);
	TAILQ_REMOVE(&s->conns, c, link);
	sources_remove(&s->sources, &c->exchange.source);
	free(c);
	s->count--;
	conn_report_empty(s);
}

bool conn_charge(struct conn *c)
{
	struct server_core *s = c->server;
	size_t unsent = c->exchange.endless || c->shared != NULL ? 0 : conn_io_unsent(&c->io);
	size_t holds = c->body.size + unsent;

	if (c->shared != NULL && conn_io_unsent(&c->io) == 0)
		conn_share(c, (struct bytes){ 0 });
	if (c->exchange.endless)
		set_backlog(c, conn_io_unsent(&c->io));
	s->unsent = s->unsent - c->charged_unsent + unsent;
	c->charged_unsent = unsent;
	s->buffered = s->buffered - c->charged + holds;
	c->charged = holds;
	return c->exchange.endless || s->buffered <= s->options.buffered_max;
}

bool conn_send(struct conn *c, struct bytes head, struct bytes body)
{
	/* Nearly every answer leaves at once. Then there is nothing to charge. */
	if (conn_io_send(&c->io, head, body) && (conn_io_unsent(&c->io) == 0 || conn_charge(c)))
		return true;
	conn_die(c);
	return false;
}

/* The kernel has taken the whole answer. */
static void end_sent_answer(struct conn *c)
{
	if (!c->closing) {
		conn_become_idle(c);
	} else if (c->io.at_end) {
		/* The client sends nothing more, so there will be no unread input. */
		conn_end(c);
	} else {
		conn_io_shut(&c->io);
		c->phase = CONN_LINGER;
		conn_set_deadline(c, span_ms(LINGER_MS));
	}
}

void conn_end_answer(struct conn *c)
{
	if (conn_io_unsent(&c->io) == 0) {
		end_sent_answer(c);
		return;
	}
	c->phase = CONN_WRITING;
	c->deadline = INSTANT_NEVER;
}

void conn_give_answer(struct conn *c, const struct response *r)
{
	struct server_core *s = c->server;
	bool bodyless = c->head_only || r->status == 304;

	assert(c->phase == CONN_BUSY && (!r->stream || c->head_only));
	c->closing = c->closing || s->stopping || !c->framing.keep_alive;
	server_compose(s, c, r);
	c->io.secret = r->secret;
	if (conn_send(c, buf_bytes(&s->out), bodyless ? (struct bytes){ 0 } : r->body))
		conn_end_answer(c);
	/* The caller cannot do this: the next request may reuse the response before exchange_answer() returns. */
	if (r->secret)
		explicit_bzero(r->own.data, r->own.size);
}

void conn_refuse(struct conn *c, const struct request *q, enum err e, struct bytes why)
{
	struct server_core *s = c->server;

	c->phase = CONN_BUSY;
	c->closing = true;
	response_clear(&s->response);
	s->handlers->refuse(s->arg, &c->exchange, q, e, why, &s->response);
	conn_give_answer(c, &s->response);
}
