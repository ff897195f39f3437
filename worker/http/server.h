#ifndef WORKER_HTTP_SERVER_H
#define WORKER_HTTP_SERVER_H

#include "common/err.h"
#include "common/os/loop.h"
#include "worker/http/exchange.h"

/*
 * A server for HTTP/1.1 and HTTP/2. It accepts connections, reads requests, and sends the answers. An HTTP/1.1 connection
 * has one request in progress. Requests that are pipelined behind it wait in a bounded buffer. An HTTP/2 connection has up
 * to SERVER_STREAMS_MAX besides its endless ones, and writes their answers together at the end of a turn. Clients take turns by
 * the time that they cause (slices.h).
 *
 * An HTTP/1.1 client may close its sending side after its last request. It still gets all answers, and then the server closes the
 * connection. The server considers a client gone only when the connection is broken. A client that has closed its
 * socket looks the same as one that has closed its sending side, until its kernel answers data or a TCP keep-alive with
 * a reset.
 *
 * There are limits for the number of connections, for the size of head and body, for the time that each part of a
 * request may take, and for the total memory of incomplete bodies and unsent answers.
 *
 * Callers need server.h, exchange.h and message/. The other files here serve both protocols, which have their own folders,
 * http1/ and http2/. sharing/ divides connections, memory and time among the clients.
 */
struct server;

struct server_options {
	/* Further connections get 503 and are closed, unless a client with many more loses one. */
	size_t connections_max;
	/* From the first byte of a request to the end of its head; also for a TLS handshake. */
	struct span header;
	struct span idle; /* between two requests */
	struct span silence; /* the longest time in which a client sends no byte of a body, or takes none */
	uint64_t rate; /* the lowest rate of both in bytes per second (pace.h); 0: no limit */
	size_t buffered_max; /* the most bytes of incomplete bodies and unsent answers, for all connections */
	size_t address_connections_max; /* further ones from one address get 429; 0: no limit */
	/* Large bodies wait for room in this pool, and do not count towards buffered_max. Borrowed, or NULL. */
	struct memory_pool *bodies;
};

/* flows() is called when at most this many bytes of an answer in pieces are unsent. For an endless exchange it is
 * called whenever the client has taken some. */
#define SERVER_PIECES_LOW ((size_t)512 * 1024)

/* The maximum size of a request's head. */
#define SERVER_HEAD_BYTES_MAX ((size_t)32 * 1024)

/* The most requests in progress on one HTTP/2 connection. Clients know it, and wait. They would wait for ever behind endless
 * exchanges, so the limit rises with those. The handlers must limit them. */
#define SERVER_STREAMS_MAX 4096

struct server_handlers {
	/* A head is complete. Returns the maximum size of its body, and sets *option to the option that limits it
	 * (static memory). */
	size_t (*body_max)(void *arg, const struct exchange *x, const struct request *q, const char **option);
	/* Returns true for a request that must not wait while the server is paused. */
	bool (*passes)(void *arg, const struct exchange *x, const struct request *q);
	/* A request is complete. Answer the exchange once, in this call or later, unless gone() is called first. The
	 * request is valid only during the call. */
	void (*request)(void *arg, struct exchange *x, const struct request *q);
	/* The exchange with this tag is over before its answer was complete. The client is gone, or the server has cut
	 * it off because it takes its answer too slowly. */
	void (*gone)(void *arg, uint64_t tag);
	/* The client has taken most of the pieces: SERVER_PIECES_LOW bytes or less are unsent. Never called from within
	 * exchange_piece(). May be NULL if no answer is given in pieces. */
	void (*flows)(void *arg, uint64_t tag);
	/* Makes the response for a request that the server refuses by itself. request() was not called for it, and the
	 * server closes an HTTP/1.1 connection. `q` has the parts of the request that are known, on HTTP/2 also the body
	 * so far. If the head is incomplete, there are none (METHOD_OTHER, empty path). */
	void (*refuse)(void *arg, const struct exchange *x, const struct request *q, enum err e,
	    struct bytes why, struct response *out);
	/* No connection is left after server_drain() or server_stop(). The handler may end the process. */
	void (*empty)(void *arg);
	/* A head is complete, on HTTP/2 only. Returns true if the request is streamed. Then body_max() is not asked, request()
	 * is called with an empty body, and the body follows through body(). May be NULL. */
	bool (*streams)(void *arg, const struct exchange *x, const struct request *q);
	/* The next bytes of a streamed request, cut anywhere and valid only during the call. `last`: the client has ended its
	 * request, and still waits for the answer; only then may the piece be empty. Not called once the exchange is over, while
	 * it is held, or while the server is paused. The server sets no deadline for pieces, and no limit for their sum. */
	void (*body)(void *arg, uint64_t tag, struct bytes piece, bool last);
	/* Returns true if a new connection to this service is to be closed at once. May be NULL. */
	bool (*is_closed)(void *arg, const struct service *service);
	/* Returns true if clients that take their answers too slowly may stay for now. Called regularly while there are any. May be NULL. */
	bool (*spares_readers)(void *arg);
};

/* Borrows the handlers. */
struct server *server_new(
    struct loop *l, const struct server_options *o, const struct server_handlers *handlers, void *arg);
/* Closes all connections without an answer, and calls no handler. Must not be called from within a handler. */
void server_free(struct server *s);

/* Adds listening sockets, which stay the caller's and must outlive the server. The server accepts from none of them
 * before server_accept(). The exchanges of their clients point to `service`, which the server borrows and never
 * reads. */
void server_listen(struct server *s, const int *sockets, size_t count, const struct service *service);
/* Accepts only from the sockets whose bits are set. The first socket that was added has bit 0. */
void server_accept(struct server *s, uint64_t mask);
/* The sockets whose bits are set speak TLS, with these settings for new connections. Takes over the reference, which
 * may be NULL if no bit is set. */
struct tls;
void server_set_tls(struct server *s, uint64_t mask, struct tls *t);
/* The sockets whose bits are set serve plain text too, if they speak TLS. */
void server_allow_plain(struct server *s, uint64_t mask);
/* Adds a plain connection. Takes over the connected, non-blocking socket. */
void server_take(struct server *s, int fd, const struct service *service);

/* While the server is paused, it begins only those requests for which passes() returns true, and a few small ones of each
 * client if there are several. The others wait, most of them in the kernel's buffers. */
void server_pause(struct server *s, bool paused);
/* Copies header lines, each with its CRLF, for all responses from now on. */
void server_set_head(struct server *s, struct bytes lines);
/* Takes over the times and the rate from `o`. Deadlines that are already set stay. */
void server_set_times(struct server *s, const struct server_options *o);
/* Accepts no more connections. Closes each connection after its next answer, which announces that. HTTP/2 clients
 * get GOAWAY at once. */
void server_drain(struct server *s);
/* Like server_drain(), but also closes idle connections at once. */
void server_stop(struct server *s);
/* Writes the answers of HTTP/2 now. The server would do that by itself, but only after the functions of loop_at_turn_end().
 * Call it in one of them before it looks at the unsent bytes. Calls handlers, and must not be called from within one. Another turn
 * follows then, but not for flows() of an endless exchange alone. */
void server_flush(struct server *s);
/* Includes those whose TLS handshake has not ended. */
size_t server_connections(const struct server *s);
/* Borrows the accounts of the clients, in which the handlers count too. They must give up their references before server_free(). */
struct accounts *server_accounts(struct server *s);
/* Returns the bytes that count towards buffered_max here. */
size_t server_buffered(const struct server *s);
/* Visits all exchanges, also those whose answer is complete but not sent. */
void server_visit_held(struct server *s, exchange_held_visitor visit, void *arg);
/* Other servers share buffered_max, and hold this many bytes. */
void server_set_elsewhere(struct server *s, size_t bytes);
/* Returns how many bytes of answers wait for their clients, without those of endless or budgeted exchanges. */
size_t server_unsent(const struct server *s);
/* Returns how many bytes of endless exchanges wait for their clients. */
size_t server_backlog(const struct server *s);
/* While that is above the limit, cuts off exchanges: those of a slow client that holds much and could hold up others, or else those
 * that have stopped reading. Must not be called from within a handler. */
void server_shed(struct server *s, size_t bytes_max);

struct server_http2 {
	uint64_t connections, streams; /* open now */
	uint64_t floods; /* connections that were ended for too many frames without use, since the start */
};

/* Totals since the start. */
struct server_traffic {
	uint64_t accepted; /* connections */
	uint64_t cut_off; /* connections that were ended because the client sent or read too slowly */
	uint64_t received; /* bytes of requests that were parsed */
	uint64_t sent; /* bytes of answers, including those that are still unsent */
	uint64_t limited; /* connections beyond address_connections_max */
	uint64_t displaced; /* connections that were closed to make room for those of another client */
	struct server_http2 http2;
};
struct server_traffic server_traffic(const struct server *s);

#endif
