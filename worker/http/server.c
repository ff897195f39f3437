#define _GNU_SOURCE /* accept4 */

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/report/log.h"
#include "worker/http/arrivals.h"
#include "worker/http/http1/conn.h"
#include "worker/http/http2/http2.h"
#include "worker/http/sharing/shed.h"
#include "worker/tls/tls_stream.h"

/* The most connections accepted from one listener in a turn of the loop. */
#define ACCEPT_TURN 64

/* This many connections beyond the limit get an answer that says so. Further ones are closed without an answer. */
#define REFUSED_MAX 128

#define ACCEPT_RETRY_MS 100

struct listener {
	struct listener *next;
	struct server *server;
	const struct service *service;
	struct loop_io *io;
	int fd;
	bool is_closed;
	uint64_t bit; /* its bit in the mask; 0 for listeners after the 64th, which never accept */
};

struct server {
	struct server_core core;
	struct listener *listeners; /* in the order in which they were added */
	uint64_t mask;
	uint64_t tls_mask; /* the listeners that speak TLS */
	uint64_t plain_mask; /* those that take plain text even then */
	struct tls *tls;
	struct arrivals arrivals;
	struct loop_timer *retry; /* set after accept() has failed, most likely for lack of descriptors */
	struct loop_timer *sweep;
	uint64_t accepted, limited;
};

static void watch_listeners(struct server *s, bool on)
{
	for (struct listener *l = s->listeners; l != NULL; l = l->next)
		loop_io_read(l->io, on && !s->core.stopping && !l->is_closed && (s->mask & l->bit) != 0);
}

static void on_accept_retry(void *arg)
{
	watch_listeners(arg, true);
}

static void schedule_sweep(struct server *s)
{
	const struct server_core *core = &s->core;

	loop_timer_set(s->sweep,
	    server_connections(s) > 0 ? instant_add(loop_now(core->loop), core->sweep_every) : INSTANT_NEVER);
}

static void check_connection_timeouts(struct connection *c)
{
	c->ops->check_timeouts(c);
}

static void drain_connection(struct connection *c)
{
	if (c->ops->drain != NULL)
		c->ops->drain(c);
}

static void stop_connection(struct connection *c)
{
	c->ops->stop(c);
}

static void free_connection(struct connection *c)
{
	c->ops->free(c);
}

/* Calls `visit` for every connection. `visit` may free that connection, but no other. */
static void for_each(struct server *s, void (*visit)(struct connection *c))
{
	struct connection *c, *next;

	for (c = TAILQ_FIRST(&s->core.conns); c != NULL; c = next) {
		next = TAILQ_NEXT(c, link);
		visit(c);
	}
}

/* One timer checks the deadlines of all connections. A timer for each would have to be moved several times per
 * request. */
static void sweep_conns(void *arg)
{
	struct server *s = arg;

	for_each(s, check_connection_timeouts);
	arrivals_check_timeouts(&s->arrivals);
	schedule_sweep(s);
}

static struct span sweep_span(const struct server_options *o)
{
	int64_t least = o->header.ns;

	least = o->idle.ns < least ? o->idle.ns : least;
	least = o->silence.ns < least ? o->silence.ns : least;
	least /= 4;
	if (least > span_ms(1000).ns)
		least = span_ms(1000).ns;
	return (struct span){ least < span_ms(5).ns ? span_ms(5).ns : least };
}

/* Says whether a new connection is beyond a limit, and which. */
static enum err judge_connection(const struct server_core *s, struct source source, char *why, size_t size)
{
	if (source.excess) {
		snprintf(why, size,
		    "this address has %zu connections to this process, the limit ([limits] "
		    "address_connections)",
		    s->options.address_connections_max);
		return ERR_LIMITED;
	}
	if (s->accounts.totals[LIMIT_CONNECTIONS] < s->options.connections_max)
		return ERR_OK;
	snprintf(why, size,
	    "this process has %zu connections, its limit ([http] connections_max); connect "
	    "later, or to another node",
	    s->options.connections_max);
	return ERR_BUSY;
}

/* Without TLS, only its first bytes tell that a client speaks HTTP/2 (conn_input.c). */
static void serve_stream(
    struct server *s, struct byte_stream *stream, const struct service *service, struct source source)
{
	char why[160] = "";
	enum err e;

	if (!source.excess)
		shed_connections(&s->core, &source);
	e = judge_connection(&s->core, source, why, sizeof(why));
	if (tls_stream_speaks(stream, "h2"))
		http2_open(&s->core, stream, service, source, e, why);
	else if (e != ERR_OK)
		conn_turn_away(conn_open(&s->core, stream, service, source), e, why);
	else
		conn_open(&s->core, stream, service, source);
}

static void on_arrived(void *arg, struct byte_stream *stream, const struct service *service,
    struct source source, uint64_t listener)
{
	struct server *s = arg;

	if (tls_stream_is(stream) || (s->plain_mask & listener) != 0)
		serve_stream(s, stream, service, source);
	else
		conn_turn_away(conn_open(&s->core, stream, service, source), ERR_BAD_REQUEST,
		    "this port speaks TLS: use https://");
}

/* A request that begins here may pause the server again, or make it rest. Then the remaining connections stay held. */
static void release_held(struct server_core *s)
{
	struct connection *c;

	while (!s->paused && !s->resting && (c = TAILQ_FIRST(&s->held)) != NULL)
		core_release(s, c);
}

/* Only those that have asked so far: a connection with much work asks again, and must let others have a turn. */
void server_flush(struct server *s)
{
	struct server_core *core = &s->core;
	struct connection *c;

	for (size_t left = core->unflushed_count; left > 0 && (c = TAILQ_FIRST(&core->unflushed)) != NULL;
	    left--) {
		core_withdraw_flush(core, c);
		if (slices_enter(&c->task)) {
			c->ops->flush(c);
			slices_leave(&core->slices);
		} else {
			slices_defer(&c->task);
		}
	}
}

/* The functions of loop_at_turn_end() have run already. One more turn lets them see what a flush has changed. */
static void on_flush_due(void *arg)
{
	struct server *s = arg;
	bool flushes = s->core.unflushed_count > 0;

	server_flush(s);
	if (flushes || s->core.turn_again)
		loop_batch_ask(s->core.flush);
	s->core.turn_again = false;
}

static void on_rest_over(void *arg)
{
	struct server_core *s = arg;

	s->resting = false;
	release_held(s);
}

struct server *server_new(
    struct loop *l, const struct server_options *o, const struct server_handlers *handlers, void *arg)
{
	struct server *s = xcalloc(1, sizeof(*s));

	s->core.loop = l;
	s->core.options = *o;
	s->core.handlers = handlers;
	s->core.arg = arg;
	TAILQ_INIT(&s->core.conns);
	TAILQ_INIT(&s->core.backlogged);
	TAILQ_INIT(&s->core.held);
	TAILQ_INIT(&s->core.unflushed);
	slices_init(&s->core.slices, l);
	s->core.flush = loop_batch_new(l, on_flush_due, s);
	s->core.date_second = -1;
	s->core.sweep_every = sweep_span(o);
	s->sweep = loop_timer_new(l, sweep_conns, s);
	body_rooms_init(&s->core);
	s->core.rest = loop_timer_new(l, on_rest_over, &s->core);
	s->retry = loop_timer_new(l, on_accept_retry, s);
	s->arrivals = (struct arrivals){ .server = &s->core, .arrived = on_arrived, .arg = s };
	arrivals_init(&s->arrivals);
	return s;
}

static void free_listeners(struct server *s)
{
	struct listener *l;

	while ((l = s->listeners) != NULL) {
		s->listeners = l->next;
		loop_io_free(l->io);
		free(l);
	}
}

void server_free(struct server *s)
{
	if (s == NULL)
		return;
	s->core.stopping = false; /* so that empty() is not called */
	for_each(s, free_connection);
	arrivals_fini(&s->arrivals);
	tls_unref(s->tls);
	free_listeners(s);
	loop_timer_free(s->sweep);
	loop_timer_free(s->retry);
	loop_timer_free(s->core.rest);
	body_rooms_fini(&s->core);
	response_free(&s->core.response);
	loop_batch_free(s->core.flush);
	slices_fini(&s->core.slices);
	buf_free(&s->core.out);
	buf_free(&s->core.pairs);
	buf_free(&s->core.frames.all);
	buf_free(&s->core.head);
	free(s);
}

struct accounts *server_accounts(struct server *s)
{
	return &s->core.accounts;
}

size_t server_buffered(const struct server *s)
{
	return core_buffered(&s->core);
}

void server_visit_held(struct server *s, exchange_held_visitor visit, void *arg)
{
	for (struct connection *c = TAILQ_FIRST(&s->core.conns); c != NULL; c = TAILQ_NEXT(c, link))
		c->ops->visit_held(c, visit, arg);
}

void server_set_elsewhere(struct server *s, size_t bytes)
{
	s->core.elsewhere = bytes;
}

size_t server_unsent(const struct server *s)
{
	return s->core.unsent + s->core.shared.bytes;
}

size_t server_backlog(const struct server *s)
{
	return s->core.accounts.totals[LIMIT_WATCH_MEMORY];
}

void server_shed(struct server *s, size_t bytes_max)
{
	shed_backlog(&s->core, bytes_max);
}

size_t server_connections(const struct server *s)
{
	return s->core.count + s->core.arriving;
}

struct server_traffic server_traffic(const struct server *s)
{
	const struct server_core *core = &s->core;

	return (struct server_traffic){ s->accepted, core->cut_off, core->traffic.received,
		core->traffic.sent, s->limited, core->displaced, core->http2 };
}

static bool is_server_crowded(const struct server_core *s)
{
	return s->accounts.totals[LIMIT_CONNECTIONS] + s->arriving >=
	       s->options.connections_max + REFUSED_MAX;
}

static void take_client(
    struct server *s, int fd, const struct service *service, struct source source, uint64_t listener)
{
	struct server_core *core = &s->core;
	bool answered =
	    accounts_judge_source(&core->accounts, &source, core->options.address_connections_max);
	bool was_empty = server_connections(s) == 0;

	s->limited += source.excess;
	/* Otherwise serve_stream() does this, after the handshake. */
	if (!source.excess && is_server_crowded(core))
		shed_connections(core, &source);
	/* Unfinished handshakes give way, so that they cannot keep clients out. */
	if (core->stopping || !answered || (is_server_crowded(core) && !arrivals_drop_oldest(&s->arrivals))) {
		close(fd);
		return;
	}
	s->accepted++;
	if ((s->tls_mask & listener) != 0)
		arrivals_add(&s->arrivals, fd, s->tls, service, source, listener);
	else
		serve_stream(s, byte_stream_socket(fd), service, source);
	if (was_empty)
		schedule_sweep(s);
}

void server_take(struct server *s, int fd, const struct service *service)
{
	take_client(s, fd, service, (struct source){ 0 }, 0);
}

/* Returns false if no client is waiting, or if accepting failed. */
static bool accept_one(struct listener *l)
{
	/* Only accept() tells the address of a client that has already reset its connection. */
	struct sockaddr_storage far = { 0 };
	socklen_t size = sizeof(far);
	int fd = accept4(l->fd, (struct sockaddr *)&far, &size, SOCK_NONBLOCK | SOCK_CLOEXEC);
	const struct server_core *core = &l->server->core;

	if (fd != -1 && core->handlers->is_closed != NULL &&
	    core->handlers->is_closed(core->arg, l->service)) {
		close(fd);
		return true;
	}
	if (fd != -1) {
		take_client(l->server, fd, l->service, source_of(&far), l->bit);
		return true;
	}
	if (errno == EINTR || errno == ECONNABORTED)
		return true;
	/* The supervisor has shut this socket down, so it stays readable for ever. */
	if (errno == EINVAL) {
		l->is_closed = true;
		loop_io_read(l->io, false);
		return false;
	}
	/* The listeners stay readable, so watching them until the retry would keep the loop busy. */
	if (errno != EAGAIN) {
		log_warn("cannot accept a connection");
		watch_listeners(l->server, false);
		loop_timer_set(
		    l->server->retry, instant_add(loop_now(l->server->core.loop), span_ms(ACCEPT_RETRY_MS)));
	}
	return false;
}

static void on_client_waiting(void *arg)
{
	for (size_t i = 0; i < ACCEPT_TURN && accept_one(arg); i++)
		;
}

void server_listen(struct server *s, const int *sockets, size_t count, const struct service *service)
{
	struct listener **last = &s->listeners;
	uint64_t bit = 1;

	for (; *last != NULL; last = &(*last)->next)
		bit <<= 1;
	for (size_t i = 0; i < count; i++, last = &(*last)->next, bit <<= 1) {
		struct listener *l = xcalloc(1, sizeof(*l));

		*l = (struct listener){ .server = s, .service = service, .fd = sockets[i], .bit = bit };
		l->io = loop_io_new(s->core.loop, l->fd, on_client_waiting, NULL, l);
		*last = l;
	}
	watch_listeners(s, true);
}

void server_accept(struct server *s, uint64_t mask)
{
	s->mask = mask;
	watch_listeners(s, true);
}

void server_set_tls(struct server *s, uint64_t mask, struct tls *t)
{
	tls_unref(s->tls);
	s->tls = t;
	s->tls_mask = mask;
}

void server_allow_plain(struct server *s, uint64_t mask)
{
	s->plain_mask = mask;
}

void server_pause(struct server *s, bool paused)
{
	if (s->core.paused == paused)
		return;
	s->core.paused = paused;
	s->core.pauses += paused;
	s->core.passed = 0;
	release_held(&s->core);
	/* This may be the very end of a turn. */
	s->core.turn_again = true;
	loop_batch_ask(s->core.flush);
}

void server_set_head(struct server *s, struct bytes lines)
{
	buf_clear(&s->core.head);
	buf_append(&s->core.head, lines);
}

void server_set_times(struct server *s, const struct server_options *o)
{
	s->core.options.header = o->header;
	s->core.options.idle = o->idle;
	s->core.options.silence = o->silence;
	s->core.options.rate = o->rate;
	s->core.sweep_every = sweep_span(o);
	schedule_sweep(s);
}

void server_drain(struct server *s)
{
	s->core.stopping = true;
	watch_listeners(s, false);
	for_each(s, drain_connection);
	core_report_empty(&s->core);
}

void server_stop(struct server *s)
{
	if (!s->core.stopping)
		server_drain(s);
	while (arrivals_drop_oldest(&s->arrivals))
		;
	for_each(s, stop_connection);
}
