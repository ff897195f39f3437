#ifndef WORKER_HTTP_CORE_H
#define WORKER_HTTP_CORE_H

#include <sys/queue.h>

#include "common/threshold.h"
#include "common/report/log_limit.h"
#include "worker/http/conn_io.h"
#include "worker/http/frames.h"
#include "worker/http/pace.h"
#include "worker/http/server.h"
#include "worker/http/sharing/body_room.h"
#include "worker/http/sharing/accounts.h"
#include "worker/http/sharing/shared_body.h"

/*
 * The part of the server that connections of both protocols use, for worker/http/ only. It lists the
 * connections and counts their memory. server.c reaches a connection only through struct connection_ops.
 */

/* A connection stays open for reading this long after its last answer. The kernel resets a connection that is closed with
 * unread input, and the client could lose the answer. */
#define CORE_LINGER_MS 1000

/* A body of this size may be costly to parse (core_give_large()). */
#define CORE_LARGE_BODY_BYTES threshold((size_t)64 * 1024, 1)

/* A member of struct conn and of struct http2. */
struct connection {
	const struct connection_ops *ops;
	struct server_core *server;
	struct account *account;
	struct holding seat; /* 1 of LIMIT_CONNECTIONS, unless it was dropped */
	struct slice_task task; /* calls release() or flush() */
	TAILQ_ENTRY(connection) link, in_held, in_unflushed;
	bool held, unflushed; /* it is on these lists */
	bool released; /* it has left `held`, and its task is to call release() */
};

/* Each operation may free its connection, but no other. */
struct connection_ops {
	/* Checks deadlines and the client's speed. Called regularly. */
	void (*check_timeouts)(struct connection *c);
	/* Continues after core_hold(). */
	void (*release)(struct connection *c);
	/* Called after core_ask_flush(), or when its `task` has its turn. */
	void (*flush)(struct connection *c);
	/* The server accepts no more connections. May be NULL. */
	void (*drain)(struct connection *c);
	/* Closes the connection now if it is idle, otherwise after its answers. */
	void (*stop)(struct connection *c);
	/* Ends the connection as if it were broken. */
	void (*drop)(struct connection *c);
	/* For server_visit_held(). */
	void (*visit_held)(struct connection *c, exchange_held_visitor visit, void *arg);
	/* Calls no handler except empty(). */
	void (*free)(struct connection *c);
};

/* What a connection or a stream has added to its account, and to the totals of the server. */
struct charge {
	struct account *account; /* of its connection */
	size_t buffered, unsent;
	bool endless;
	struct holding backlog; /* of LIMIT_WATCH_MEMORY: unsent bytes of an endless exchange */
	TAILQ_ENTRY(charge) in_backlog; /* while the backlog is not 0 */
	struct instant backlog_begun;
	struct instant backlog_moved; /* when it began, or last became smaller */
	void (*shed)(struct charge *c); /* cuts the client off, which must end the backlog */
};

struct server_core {
	struct loop *loop;
	struct server_options options;
	const struct server_handlers *handlers;
	void *arg;

	TAILQ_HEAD(, connection) conns;
	TAILQ_HEAD(, connection) held; /* those that wait for the end of a pause or a rest */
	TAILQ_HEAD(, connection) unflushed; /* those that have work for the end of the turn */
	size_t count, unflushed_count;
	struct loop_batch *flush;
	bool turn_again; /* a flush has called a handler, which may have left work for the end of a turn */
	struct slices slices;
	struct accounts accounts;
	size_t endless; /* the number of endless exchanges */
	size_t arriving; /* connections whose TLS handshake has not ended; not in `conns` or `count` */
	size_t elsewhere; /* the buffered bytes of other servers (server_set_elsewhere()) */
	size_t unsent; /* the answers' part of LIMIT_BUFFERS */
	struct shared_bodies shared; /* their bytes are buffered and unsent too, but in nobody's account */
	struct body_rooms rooms;
	TAILQ_HEAD(, charge) backlogged; /* the one whose client has read last is last */
	uint64_t cut_off, displaced; /* see struct server_traffic */
	struct log_limit cut_lines[LIMIT_COUNT];
	struct server_http2 http2;
	struct conn_io_traffic traffic;
	struct span sweep_every; /* how often check_timeouts() is called for each connection */
	bool paused, stopping;
	uint64_t pauses; /* so far */
	size_t passed; /* bytes of requests that all clients have begun during this pause */
	bool resting; /* after a costly body: large ones wait in `held` until `rest` fires */
	struct loop_timer *rest;
	struct buf head; /* server_set_head() */

	/* All connections share these. They are valid only until the next request or answer. */
	struct request request;
	struct response response;
	struct buf out;
	struct buf pairs; /* the headers of an answer, as the library of HTTP/2 takes them */
	struct frames frames; /* the output of the connection that is being flushed */
	char date[40];
	int64_t date_second;
};

void core_add(struct server_core *s, struct connection *c, const struct connection_ops *ops,
    const struct source *source);
/* Takes the connection off all lists. Call core_report_empty() afterwards. */
void core_remove(struct server_core *s, struct connection *c, const struct source *source);
/* account_disconnect(), for a connection or a TLS handshake. */
void core_disconnect(struct server_core *s, struct account *a, const struct source *source);
/* Calls empty() if the server is stopping and has no connection left. Call it last: that may end the process. */
void core_report_empty(struct server_core *s);

/* Asks for one call of release() when the server neither pauses nor rests. */
void core_hold(struct server_core *s, struct connection *c);
/* Takes the connection off `held`, and calls release() in its client's turn. */
void core_release(struct server_core *s, struct connection *c);
/* Must a request with a body of this size wait for the end of a pause? Beside another client, each may begin a few small ones. */
bool core_pauses(struct server_core *s, struct connection *c, uint64_t body_bytes);
/* Asks for one call of flush() at the end of this turn. */
void core_ask_flush(struct server_core *s, struct connection *c);
void core_withdraw_flush(struct server_core *s, struct connection *c);

#define CORE_LARGE_WRITE_BYTES ((size_t)62 * 1024)
/* Like conn_io_send(), but keeps writes of that size out of the kernel if the client has many connections. */
bool core_send(const struct connection *c, struct conn_io *io, const struct iovec *parts, int count);

/* Sets a charge. `unsent` is a part of `buffered`. Set all to 0 before the charge is freed. */
void core_charge(struct server_core *s, struct charge *c, size_t buffered, size_t unsent, size_t backlog);
/* Says whether the charge is that of an endless exchange. Set false before it is freed. */
void core_count_endless(struct server_core *s, struct charge *c, bool endless);
/* Returns the bytes of incomplete bodies and unsent answers, of all connections. */
size_t core_buffered(const struct server_core *s);
/* Do all connections together hold more than their limit? A client that holds little may overdraw it. */
bool core_lacks_room(const struct server_core *s, const struct account *a);
/* Must this client's connections that have work wait for some of it to end? A client that has little may overdraw. */
bool core_has_much_work(const struct server_core *s, const struct account *a);
/* Makes *shared this body, and takes the allotment, which may be empty. `movable` is as in struct response. */
void core_share(struct server_core *s, struct shared_body **shared, struct bytes body, struct buf *movable,
    struct memory_allotment *allotment);
/* Makes *shared NULL. */
void core_unshare(struct server_core *s, struct shared_body **shared);

/* Notes the limit that holds a request from now on; LIMIT_NONE: it goes on. */
static inline void core_note(const struct server_core *s, struct exchange *x, enum limit which)
{
	if (x->waits.at != which)
		waits_note(&x->waits, which, loop_now(s->loop));
}

/* Returns the limit for which core_hold() is needed. */
static inline enum limit core_holding_limit(const struct server_core *s)
{
	return s->paused ? LIMIT_REQUEST_QUEUE : LIMIT_COSTLY_BODIES;
}

/* Returns the limit that has turned away a connection from this source. */
static inline enum limit core_connection_limit(const struct source *source)
{
	return source->excess ? LIMIT_ADDRESS_CONNECTIONS : LIMIT_CONNECTIONS;
}

/* Logs that a client loses a connection or a stream at a limit, where no answer can say so. Each limit gets two lines a minute. */
void core_log_cut(struct server_core *s, const struct account *a, enum limit which);

/* Ends the waits of a request, and calls request(). */
void core_give(struct server_core *s, struct exchange *x, const struct request *q);
/* Does that for a request with a large body, and begins a rest if that takes long. */
void core_give_large(struct server_core *s, struct exchange *x, const struct request *q);
/* The rule for the speed of clients. */
struct pace_rule core_pace_rule(const struct server_core *s);
/* May a client stay that takes its answer more slowly than that? */
bool core_spares_readers(const struct server_core *s);
/* Returns how long this connection may be idle. Near a limit on connections that is at most a minute, or leaked ones would fill it. */
struct span core_idle_time(const struct connection *c);
/* Must an idle connection stay open, because the kernel still has the end of an answer for such a client? */
bool core_spares_idle(const struct server_core *s, const struct conn_io *io);

#endif
