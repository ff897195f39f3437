#include "worker/http/http1/conn.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "worker/http/compose.h"

/* To copy more than this takes about as long as to write it. */
#define DEFERRED_BYTES_MAX ((size_t)16 * 1024)

void conn_set_deadline(struct conn *c, struct span s)
{
	c->deadline = instant_add(loop_now(c->server->loop), s);
}

void conn_become_idle(struct conn *c)
{
	c->phase = CONN_IDLE;
	c->exchange.endless = false;
	c->exchange.waits = (struct waits){ 0 };
	c->exchange.refused_by = LIMIT_NONE;
	core_count_endless(c->server, &c->charge, false);
	buf_free(&c->exchange.head);
	exchange_forget_token(&c->exchange);
	c->search = (struct head_search){ 0 };
	c->idle_since = loop_now(c->server->loop);
	c->deadline = instant_add(c->idle_since, c->server->options.idle);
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

static void release_conn_allotments(struct conn *c)
{
	body_room_release(&c->body_room);
	memory_allotment_release(&c->exchange.allotment);
	c->exchange.budgeted = false;
}

void conn_free(struct conn *c)
{
	struct server_core *s = c->server;

	assert(!c->working);
	conn_io_close(&c->io);
	release_conn_allotments(c);
	core_unshare(s, &c->shared);
	core_charge(s, &c->charge, 0, 0, 0);
	core_count_endless(s, &c->charge, false);
	buf_free(&c->exchange.names);
	buf_free(&c->exchange.head);
	exchange_forget_token(&c->exchange);
	buf_free(&c->head);
	buf_free(&c->body);
	core_remove(s, &c->connection, &c->exchange.source);
	free(c);
	core_report_empty(s);
}

bool conn_charge(struct conn *c)
{
	struct server_core *s = c->server;
	size_t waiting = conn_io_unsent(&c->io);
	bool counts_apart = c->exchange.endless || c->exchange.budgeted;
	size_t unsent = counts_apart || c->shared != NULL ? 0 : waiting;
	size_t body = body_room_excess(&c->body_room, c->body.size);

	if (c->shared != NULL && waiting == 0)
		core_unshare(s, &c->shared);
	core_charge(s, &c->charge, body + unsent, unsent, c->exchange.endless ? waiting : 0);
	/* A body that arrives within its room takes nothing from the others. */
	return counts_apart || (c->body.size > 0 && body + unsent == 0) ||
	       !core_lacks_room(s, c->connection.account);
}

static bool send_at_once(struct conn *c, struct bytes head, struct bytes body)
{
	if (!core_send(&c->connection, &c->io,
		(struct iovec[]){ { (void *)head.data, head.size }, { (void *)body.data, body.size } }, 2))
		return false;
	/* Nearly every answer leaves at once. Then there is nothing to charge. */
	if (conn_io_unsent(&c->io) == 0 || conn_charge(c))
		return true;
	core_log_cut(c->server, c->connection.account, LIMIT_BUFFERS);
	return false;
}

/* The answers for thousands of connections may come together, and writing is the larger part of their cost. */
static bool send_in_turn(struct conn *c, struct bytes head, struct bytes body)
{
	struct server_core *s = c->server;
	bool good;

	if (slices_enter(&c->connection.task)) {
		good = send_at_once(c, head, body);
		slices_leave(&s->slices);
		return good;
	}
	if (head.size + body.size > DEFERRED_BYTES_MAX || core_lacks_room(s, c->connection.account))
		return send_at_once(c, head, body);
	conn_io_send_later(&c->io, head, body);
	conn_charge(c); /* there was room */
	return true;
}

bool conn_send(struct conn *c, struct bytes head, struct bytes body)
{
	if (send_in_turn(c, head, body))
		return true;
	conn_die(c);
	return false;
}

/* The kernel has taken the whole answer. */
static void end_sent_answer(struct conn *c)
{
	release_conn_allotments(c);
	if (!c->closing) {
		conn_become_idle(c);
	} else if (c->io.at_end) {
		/* The client sends nothing more, so there will be no unread input. */
		conn_end(c);
	} else {
		conn_io_shut(&c->io);
		c->phase = CONN_LINGER;
		conn_set_deadline(c, span_ms(CORE_LINGER_MS));
	}
}

void conn_end_answer(struct conn *c)
{
	if (conn_io_unsent(&c->io) == 0) {
		end_sent_answer(c);
		return;
	}
	body_room_release(&c->body_room);
	c->phase = CONN_WRITING;
	c->deadline = INSTANT_NEVER;
}

void conn_give_answer(struct conn *c, const struct response *r)
{
	struct server_core *s = c->server;
	bool bodyless = c->head_only || r->status == 304;

	assert(c->phase == CONN_BUSY && (!r->stream || c->head_only));
	c->closing = c->closing || s->stopping || !c->framing.keep_alive;
	compose_head(s, c, r);
	c->io.secret = r->secret;
	if (conn_send(c, buf_bytes(&s->out), bodyless ? (struct bytes){ 0 } : r->body))
		conn_end_answer(c);
	/* The caller cannot do this: the next request may reuse the response before exchange_answer() returns. */
	if (r->secret)
		buf_wipe(&r->own);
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
