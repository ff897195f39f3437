#ifndef WORKER_HTTP_EXCHANGE_H
#define WORKER_HTTP_EXCHANGE_H

#include "common/limits/waits.h"
#include "worker/http/message/authorization.h"
#include "worker/http/sharing/memory_pool.h"
#include "worker/http/sharing/source.h"

/*
 * One request and its answer. An exchange hides the connection and its framing from the code that answers. An HTTP/1.1
 * connection has one exchange at a time. An HTTP/2 connection has one for each of its streams.
 *
 * There are two ways to answer:
 *
 *   at once    exchange_answer()
 *   in pieces  exchange_begin(), exchange_piece() for each piece, then exchange_finish() or exchange_break()
 *
 * On HTTP/2 an answer may end with trailers. One without body and trailers is a single frame, gRPC's "Trailers-Only".
 * The request may be *streamed*: its body then arrives in pieces, also while the answer is being sent (struct
 * server_handlers, streams()). No function here calls a handler for another exchange of an HTTP/2 connection.
 *
 * The exchange belongs to its connection. It is over after the last of these calls, or when the client is gone (struct
 * server_handlers, gone()). Don't use it afterwards.
 */
struct service;

/* A request up to this size costs less than its exchange does. Limits of bytes let it pass where limits of numbers bound it. */
#define EXCHANGE_SMALL_BYTES ((size_t)1024)

enum http_version { HTTP_1, HTTP_2 };

struct exchange {
	const struct exchange_ops *ops;
	const struct service *service; /* the service of the listener that accepted the client */
	struct authorization authorization; /* of the request; set before request() is called */
	struct blob
	    *bearer; /* the credential that its JWT has got, or NULL; the code that answers sets it; owned */
	struct buf names; /* in the client's certificate (worker/tls/client_names.h) */
	struct buf head; /* header lines for any answer to this request; the code that answers may add some */
	struct source source;
	uint64_t tag; /* set by the code that answers; gone() and flows() pass it back */
	/* The code that answers sets this, before it sends anything, if the answer may take for ever. Then the client may take
	 * the pieces as slowly as it likes, and only server_shed() limits the unsent bytes. A client that closes its sending
	 * side of the connection is gone. The end of a streamed request does not count as that. */
	bool endless;
	/* The code that answers sets this if a pool has room for the answer. The server's own limits then leave that out. */
	bool budgeted;
	struct memory_allotment allotment; /* from exchange_take_allotment() */
	struct waits waits; /* of the request, until request() is called */
	enum limit refused_by; /* set before refuse() is called, if a limit refuses */
	bool streamed; /* streams() has returned true */
	bool tls; /* the connection has TLS */
	enum http_version version;
};

struct exchange_ops {
	void (*answer)(struct exchange *x, const struct response *r);
	bool (*begin)(struct exchange *x, const struct response *r);
	bool (*piece)(struct exchange *x, struct bytes piece);
	bool (*move_piece)(struct exchange *x, struct buf *piece); /* NULL: it gains nothing by that */
	void (*finish)(struct exchange *x, struct bytes trailers);
	void (*break_off)(struct exchange *x);
	void (*hold)(struct exchange *x, bool held); /* NULL if no request is streamed */
	void (*count_work)(struct exchange *x, size_t bytes); /* NULL if a connection has one exchange */
	size_t (*unsent)(const struct exchange *x);
	bool (*is_plain_loopback)(const struct exchange *x);
};

/* Gets the memory that the answer of an exchange takes while it waits for its client. It must change nothing. */
typedef void (*exchange_held_visitor)(void *arg, const struct exchange *x, size_t bytes);

/* Sends a complete answer. Borrows the response for the call. */
void exchange_answer(struct exchange *x, const struct response *r);

/* Begins an answer in pieces by sending the head of the response, which must have `stream` set. For a HEAD request the
 * head is the complete answer, so use exchange_answer(). Returns false if the client is gone. Then the exchange is
 * over, and gone() is not called. */
bool exchange_begin(struct exchange *x, const struct response *r);
/* Sends a piece, which must not be empty. Returns false like exchange_begin(). */
bool exchange_piece(struct exchange *x, struct bytes piece);
/* The same, but may take the memory of the piece. The caller still frees the buffer. */
bool exchange_move_piece(struct exchange *x, struct buf *piece);
/* Ends a complete answer. */
void exchange_finish(struct exchange *x);
/* Like exchange_finish(), with lines from header_put(), which only HTTP/2 sends. Borrows them for the call. */
void exchange_finish_with(struct exchange *x, struct bytes trailers);
/* Ends an incomplete answer in such a way that the client notices. */
void exchange_break(struct exchange *x);
/* For a streamed request: while it is held, body() is not called, and flow control soon stops the client on this stream
 * alone. The pieces that have waited come after the release, but never from within this call. */
void exchange_hold(struct exchange *x, bool held);
/* Sets the memory that the code that answers has for *work* on this request: for steps that end in time, whatever the client does.
 * While all connections have too much, those that have some begin no further request. The work ends with the exchange. */
void exchange_count_work(struct exchange *x, size_t bytes);
/* Returns how many bytes of the answer wait in this process for the client to take them. On HTTP/2 every piece waits until
 * the end of the turn. */
size_t exchange_unsent(const struct exchange *x);
/* Takes over the room of an answer that is about to be completed, and frees it when that is sent. Sets `budgeted`. */
void exchange_take_allotment(struct exchange *x, struct memory_allotment *allotment);
/* Has the client connected to a loopback address, without TLS? May take a system call. */
bool exchange_is_plain_loopback(const struct exchange *x);

/* For the connection, when the exchange is over. */
void exchange_forget_token(struct exchange *x);

/* Copies what is known about the client, for work that goes on when the exchange is over. The copy has nothing unsent, and cannot
 * be answered. */
struct exchange *exchange_copy(const struct exchange *x);
void exchange_free_copy(struct exchange *copy);

#endif
