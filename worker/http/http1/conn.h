#ifndef WORKER_HTTP_HTTP1_CONN_H
#define WORKER_HTTP_HTTP1_CONN_H

#include "worker/http/core.h"
#include "worker/http/http1/chunk.h"
#include "worker/http/message/head.h"

/*
 * An HTTP/1.1 connection, for worker/http/ only. Each file calls only those below it:
 *
 *   server.c       listening sockets and the list of connections
 *   shed.c         who gives way at a limit
 *   arrivals.c     connections of TLS listeners, until their handshake has ended
 *   conn_events.c  reacts to arriving bytes, a closed connection, a deadline, a stop
 *   conn_answer.c  the operations of the connection's exchange
 *   conn_input.c   parses requests from the bytes that have arrived
 *   conn.c         the state of a connection, and its answers
 *   core.c         what connections of both protocols share
 *   conn_io.c      buffers, reading and writing
 *
 * Calls in the other direction go through two tables: struct conn_io_events and struct server_handlers.
 */
enum conn_phase {
	CONN_IDLE, /* between two requests */
	CONN_HEAD, /* the head of a request is arriving */
	CONN_BODY, /* its body is arriving */
	CONN_BUSY, /* the request waits for its answer */
	CONN_PIECES, /* the answer is being given in pieces */
	CONN_WRITING, /* the answer is complete, and partly waits for the client to take it */
	CONN_LINGER, /* closed for sending; input is dropped until the client closes too */
	CONN_DEAD, /* conn_work() will free the connection */
};

struct conn {
	struct connection connection;
	struct server_core *server;
	struct conn_io io;
	struct exchange exchange; /* reused for every request */
	enum conn_phase phase;
	/* During an endless answer: the next check whether the client is still there. */
	struct instant deadline;
	struct instant idle_since; /* in CONN_IDLE */
	bool working; /* conn_work() is running, further up the stack */
	bool closing; /* close the connection after this answer */
	bool head_only;
	bool used; /* it has begun a request, so HTTP/2 cannot begin any more */

	struct head_search search;
	struct framing framing; /* of the current request */
	struct buf head; /* a copy of the head, made only when the body has not arrived together with it */
	struct buf body;
	struct body_room body_room;
	struct chunks chunks;
	size_t body_max;
	const char *body_option; /* the option that sets body_max */
	/* The body of the answer that waits, or NULL; the server counts it by itself. */
	struct shared_body *shared;
	struct charge charge;
	struct pace pace; /* how fast the client sends the body, or takes the answer */
	bool chunk_begun; /* a chunk was sent without its final CRLF */
};

/* --- conn_events.c; after any of these calls the connection may be freed --- */

/* Takes over the stream and puts the connection on the server's list. */
struct conn *conn_open(
    struct server_core *s, struct byte_stream *stream, const struct service *service, struct source source);
/* Refuses a new connection: sends an error before any request, and closes. */
void conn_turn_away(struct conn *c, enum err e, const char *why);

/* --- conn_answer.c --- */

extern const struct exchange_ops conn_exchange_ops;

/* --- conn_input.c --- */

/* Handles the input that has arrived, as far as the phase allows. Call it last, after every change of the connection's
 * state: it may free the connection. */
void conn_work(struct conn *c);
/* Like conn_refuse(), for a request whose head is incomplete, and for one whose body is. */
void conn_refuse_unread(struct conn *c, enum err e, const char *why);
void conn_refuse_body(struct conn *c, enum err e, const char *why);

/* --- conn.c; of these only conn_free() frees the connection --- */

void conn_become_idle(struct conn *c);
void conn_set_deadline(struct conn *c, struct span s);
/* Marks the connection as dead. conn_work() frees it, which is running already or must be called next. */
void conn_die(struct conn *c);
/* Like conn_die(), for a connection whose last answer is complete. A TLS client can tell this end from a broken
 * connection. */
void conn_end(struct conn *c);
/* Closes the connection, removes it from the server's list and frees it. Calls no handler except empty(). */
void conn_free(struct conn *c);
/* Updates the server's count of buffered bytes. False when all connections together exceed the limit. */
bool conn_charge(struct conn *c);
/* Sends `head` and `body`, which may be empty. On failure marks the connection as dead and returns false: the
 * connection is broken, or all connections together hold too many bytes. */
bool conn_send(struct conn *c, struct bytes head, struct bytes body);
/* Answers the current request. */
void conn_give_answer(struct conn *c, const struct response *r);
/* Answers with an error before the request reaches its handler, and closes. `q` has the parts of the request that are
 * known. */
void conn_refuse(struct conn *c, const struct request *q, enum err e, struct bytes why);
/* Call it when the whole answer has been passed to conn_send(). */
void conn_end_answer(struct conn *c);

#endif
