#include "worker/http/http1/conn.h"
#include "worker/http/refusal.h"
#include "worker/tls/client_names.h"
#include "worker/tls/tls_stream.h"

/* Events of a connection: from its client, from timers, and from the server. Each handler calls conn_work() last, which
 * may free the connection. */

static void on_conn_received(void *arg)
{
	conn_work(arg);
}

static void on_conn_sent(void *arg)
{
	struct conn *c = arg;

	/* The result doesn't matter, because the connection now holds less than before. */
	conn_charge(c);
	if (c->phase == CONN_PIECES)
		c->server->handlers->flows(c->server->arg, c->exchange.tag);
	else if (c->phase == CONN_WRITING && conn_io_unsent(&c->io) == 0)
		conn_end_answer(c);
	conn_work(c);
}

static void on_conn_lost(void *arg)
{
	struct conn *c = arg;

	if (c->phase == CONN_BUSY || c->phase == CONN_PIECES)
		c->server->handlers->gone(c->server->arg, c->exchange.tag);
	conn_die(c);
	conn_work(c);
}

/* Only a write would show whether the client has closed its socket or just its sending side, and none may be due for long. */
static bool has_left_endless(const struct conn *c)
{
	return c->io.at_end && c->exchange.endless && (c->phase == CONN_BUSY || c->phase == CONN_PIECES);
}

/* The client has closed its sending side. It still gets the answers to its requests. */
static void on_conn_ended(void *arg)
{
	struct conn *c = arg;

	if (has_left_endless(c)) {
		on_conn_lost(c);
		return;
	}
	if (c->phase == CONN_LINGER)
		conn_die(c);
	conn_work(c);
}

/* Only the body of a whole answer, after which nothing is queued. */
static const uint8_t *keep_conn_body(void *arg, struct bytes body)
{
	struct conn *c = arg;

	if (c->phase != CONN_BUSY || c->exchange.endless)
		return NULL;
	core_share(c->server, &c->shared, body, NULL, &c->exchange.allotment);
	return shared_body_bytes(c->shared).data;
}

static const struct conn_io_events io_events = {
	.received = on_conn_received,
	.sent = on_conn_sent,
	.ended = on_conn_ended,
	.lost = on_conn_lost,
	.keep = keep_conn_body,
};

/* --- deadlines and slow clients --- */

/* Resets the connection: a client that doesn't take its answer would not read an error either. */
static void cut_off(struct conn *c)
{
	if (c->phase == CONN_PIECES)
		c->server->handlers->gone(c->server->arg, c->exchange.tag);
	conn_io_reset(&c->io);
	conn_die(c);
}

/* True when the server waits for the client to send a body or to take an answer. Sets *bytes to the bytes moved so
 * far. */
static bool is_client_waited_for(const struct conn *c, uint64_t *bytes)
{
	size_t unsent = conn_io_unsent(&c->io);

	if (c->phase == CONN_BODY && !c->io.held) {
		*bytes = c->body.size;
		return true;
	}
	if (((c->phase == CONN_PIECES && !c->exchange.endless) || c->phase == CONN_WRITING) && unsent > 0) {
		*bytes = conn_io_taken(&c->io);
		return conn_io_awaits_client(&c->io, *bytes);
	}
	return false;
}

static enum pace_found look_at_pace(struct conn *c)
{
	const struct server_core *s = c->server;
	const struct pace_rule rule = core_pace_rule(s);
	uint64_t bytes;

	if (is_client_waited_for(c, &bytes))
		return pace_look(&c->pace, &rule, bytes, loop_now(s->loop));
	pace_end(&c->pace);
	return PACE_GOOD;
}

/* Without a pace, only the kernel can tell that the client's machine is gone. */
static bool is_spared_reader(const struct conn *c)
{
	return c->phase != CONN_BODY && core_spares_readers(c->server) &&
	       !conn_io_is_unanswered(&c->io, c->server->options.silence);
}

static void end_slow_conn(struct conn *c, enum pace_found found)
{
	c->server->cut_off++;
	if (c->phase == CONN_BODY)
		conn_refuse_body(c, ERR_SLOW_REQUEST, refusal_slow_body(&c->server->options, found));
	else
		cut_off(c);
	conn_work(c);
}

/* An endless answer has no pace that would show a dead client. This takes a system call, so not every sweep does it. */
static void check_endless(struct conn *c)
{
	if (conn_io_is_unanswered(&c->io, c->server->options.silence))
		cut_off(c);
	else
		conn_set_deadline(c, c->server->options.silence);
}

static void expire_conn(struct conn *c)
{
	if (c->phase == CONN_HEAD) {
		c->server->cut_off++;
		conn_refuse_unread(c, ERR_SLOW_REQUEST, "the head of the request did not arrive in time");
	} else if (c->phase == CONN_IDLE) {
		if (!core_spares_idle(c->server, &c->io))
			conn_end(c);
	} else if (c->phase == CONN_PIECES)
		check_endless(c);
	else
		conn_die(c);
	conn_work(c);
}

static void end_roomless_conn(struct conn *c)
{
	body_room_release(&c->body_room);
	conn_io_hold(&c->io, false);
	c->exchange.refused_by = LIMIT_BODY_MEMORY;
	conn_refuse_body(c, ERR_BUSY, refusal_no_room(c->server));
	conn_work(c);
}

static void shed_conn(struct charge *charge)
{
	end_slow_conn((struct conn *)((char *)charge - offsetof(struct conn, charge)), PACE_SILENT);
}

static struct conn *conn_of_connection(struct connection *connection)
{
	return (struct conn *)((char *)connection - offsetof(struct conn, connection));
}

static bool is_conn_overdue(struct conn *c)
{
	const struct instant now = loop_now(c->server->loop);

	return instant_passed(c->deadline, now) ||
	       (c->phase == CONN_IDLE &&
		   instant_passed(instant_add(c->idle_since, core_idle_time(&c->connection)), now));
}

static void check_conn_timeouts(struct connection *connection)
{
	struct conn *c = conn_of_connection(connection);
	enum pace_found found = look_at_pace(c);

	/* Other bodies cannot wait for the end of an endless exchange. */
	if (c->exchange.endless)
		body_room_release(&c->body_room);
	/* The socket is not read any more after the client has closed its sending side, and while the buffer is full. So
	 * no event reports a lost connection. */
	if (has_left_endless(c) || ((c->io.at_end || c->io.full) && conn_io_is_lost(&c->io)))
		on_conn_lost(c);
	else if (found != PACE_GOOD && !is_spared_reader(c))
		end_slow_conn(c, found);
	else if (body_room_is_late(c->server, &c->body_room))
		end_roomless_conn(c);
	else if (is_conn_overdue(c))
		expire_conn(c);
}

/* --- pause and stop of the server --- */

static void stop_conn(struct connection *connection)
{
	struct conn *c = conn_of_connection(connection);

	if (c->phase == CONN_IDLE && conn_io_input(&c->io).size == 0)
		conn_end(c);
	conn_work(c);
}

static void release_conn(struct connection *connection)
{
	struct conn *c = conn_of_connection(connection);

	conn_io_hold(&c->io, false);
	if (c->phase == CONN_HEAD)
		conn_set_deadline(c, c->server->options.header);
	conn_work(c);
}

static void resume_conn(struct connection *connection)
{
	conn_work(conn_of_connection(connection));
}

/* --- the beginning and the end --- */

static void drop_conn(struct connection *connection)
{
	on_conn_lost(conn_of_connection(connection));
}

static void visit_held_of_conn(struct connection *connection, exchange_held_visitor visit, void *arg)
{
	const struct conn *c = conn_of_connection(connection);

	visit(arg, &c->exchange, c->shared != NULL ? shared_body_part(c->shared) : conn_io_unsent(&c->io));
}

static void free_conn(struct connection *connection)
{
	conn_free(conn_of_connection(connection));
}

static const struct connection_ops conn_ops = {
	.check_timeouts = check_conn_timeouts,
	.release = release_conn,
	.flush = resume_conn,
	.stop = stop_conn,
	.drop = drop_conn,
	.visit_held = visit_held_of_conn,
	.free = free_conn,
};

struct conn *conn_open(
    struct server_core *s, struct byte_stream *stream, const struct service *service, struct source source)
{
	struct conn *c = xcalloc(1, sizeof(*c));

	c->server = s;
	c->exchange =
	    (struct exchange){ .ops = &conn_exchange_ops, .service = service, .tls = tls_stream_is(stream) };
	client_names_put(stream, &c->exchange.names);
	c->exchange.source = source;
	core_add(s, &c->connection, &conn_ops, &source);
	c->charge = (struct charge){ .account = c->connection.account, .shed = shed_conn };
	conn_become_idle(c);
	conn_io_open(&c->io, &c->connection.task, stream, &io_events, c, &s->traffic);
	return c;
}

void conn_turn_away(struct conn *c, enum err e, const char *why)
{
	if (e == ERR_BUSY || e == ERR_LIMITED)
		c->exchange.refused_by = core_connection_limit(&c->exchange.source);
	conn_refuse_unread(c, e, why);
	conn_work(c);
}
