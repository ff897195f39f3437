#ifndef WORKER_HTTP_HTTP2_HTTP2_CONN_H
#define WORKER_HTTP_HTTP2_HTTP2_CONN_H

#include <nghttp2/nghttp2.h>

#include "worker/http/core.h"
#include "worker/http/http2/http2_head.h"

/*
 * An HTTP/2 connection and its streams, for the files below only. Each calls only those below it:
 *
 *   http2.c          reads, writes and frees a connection
 *   http2_pace.c     deadlines and slow clients
 *   http2_session.c  the library's session, and its callbacks
 *   http2_request.c  calls the server's handlers
 *   http2_answer.c   the operations of a stream's exchange
 *   http2_conn.c     the ways in which a connection ends, and its budget
 *   http2_stream.c   the state and the memory of a stream
 *
 * The library's callbacks and the operations of an exchange only change a stream and make it *due*. Handlers are called, and
 * streams are freed, only by http2_work(), outside both. See docs/decisions/0051.
 */

/* What a client may send on a stream and on the connection before it gets credit. The first is small, because thousands of streams
 * may wait for room with a full window. One that has got room has the second. */
#define HTTP2_STREAM_WINDOW ((int32_t)BODY_FREE_BYTES)
#define HTTP2_BODY_WINDOW (256 * 1024)
#define HTTP2_CONNECTION_WINDOW (1024 * 1024)

/* The frames that one system call writes. A client that stops reading leaves no more than this in the connection. A write may be a
 * little longer, and must still fit the kernel's packet of 64 KiB, or its last few bytes would take a packet of their own. */
#define HTTP2_WRITE_BYTES ((size_t)62 * 1024)

/* What a frame takes from the budget, besides its bytes. */
#define HTTP2_FRAME_COST ((int64_t)256)

/* A stream only moves down this list, and may skip phases. So phases can be compared. */
enum http2_stream_phase {
	HTTP2_RECEIVING_HEAD, /* the head of the request is arriving */
	HTTP2_HEAD_RECEIVED, /* the head is complete, and no handler has seen it */
	HTTP2_RECEIVING_BODY, /* the body is arriving, or the request waits for the end of a pause */
	HTTP2_AWAITING_ANSWER, /* the request waits for its answer */
	HTTP2_SENDING_PIECES, /* the answer is being given in pieces */
	HTTP2_SENDING_FINAL, /* the answer is complete, and waits for the client to take it */
	HTTP2_ANSWER_SENT, /* the answer is sent; the rest of the request is dropped for a while */
	HTTP2_ENDED, /* nothing more is sent but a reset */
};

TAILQ_HEAD(http2_streams, http2_stream);

struct http2_stream {
	struct exchange exchange; /* borrows `names` from the connection */
	struct http2 *conn;
	TAILQ_ENTRY(http2_stream) link, in_queue;
	struct http2_streams *queue; /* the connection's `due`, `waiting` or `behind_work`, or NULL */
	int32_t id;
	enum http2_stream_phase phase;
	bool given; /* the handlers have the exchange; it ends with their answer, or with a call of gone() */
	bool closed; /* the library has forgotten the stream */
	struct charge charge;
	size_t work; /* exchange_count_work() */
	struct pace pace;

	struct http2_head head;
	struct buf body; /* of a streamed request: what body() has not got yet */
	uint64_t received; /* bytes of the body so far */
	size_t uncredited; /* those of them that still take up the stream's window */
	size_t body_max;
	const char *body_option; /* the option that sets body_max */
	enum pace_found body_pace;
	struct body_room body_room;
	bool has_body_window; /* HTTP2_BODY_WINDOW */
	bool ended; /* the client has ended its request */
	bool end_reported; /* body() was called with that end; implies `ended` */
	bool held; /* after exchange_hold(): body() is not called */

	struct buf out; /* the answer's body, unless it is in `shared` */
	struct shared_body *shared;
	size_t out_at; /* the sent bytes of `out` or `shared` */
	struct buf trailers;
	uint64_t sent; /* bytes of the answer's body so far */
	struct instant answered;
	uint64_t grew_in; /* the connection's `flushes` when it last got output */
	bool secret; /* `out` is to be wiped */
	bool deferred; /* the library has found no output, and waits to be resumed */
	bool flowed; /* the client has taken output since the last flows() */
};

enum http2_phase {
	HTTP2_OPEN,
	HTTP2_DRAINING, /* a first GOAWAY has asked the client to begin no more streams */
	HTTP2_LEAVING, /* the final GOAWAY is queued or sent; only the streams before it are served */
	HTTP2_LINGER, /* all streams are over; input is dropped until the client closes, or until the deadline */
	HTTP2_DEAD, /* the next flush frees the connection */
};

#define HTTP2_FRAME_HEADER_BYTES 9

struct http2 {
	struct connection connection;
	struct server_core *server;
	struct conn_io io;
	nghttp2_session *session;
	enum http2_phase phase;
	struct exchange model; /* what the exchanges of all streams have in common */
	enum err refusal; /* for every request, with `refusal_text` */
	char *refusal_text;

	struct http2_streams streams;
	struct http2_streams due; /* those that http2_work() must look at */
	struct http2_streams waiting; /* for the end of a pause or a rest */
	struct http2_streams behind_work; /* requests that wait until core_has_much_work() is false */
	size_t work; /* of all its streams */
	size_t endless; /* the number of its endless exchanges */
	uint32_t streams_max; /* as last announced */
	bool working; /* http2_work() is running, further up the stack */

	size_t uncredited; /* bytes of bodies that still take up the connection's window */
	/* Bytes from the start of the input to the first frame that preview_frames() has not seen. */
	size_t previewed;
	uint32_t last_begun; /* the highest stream among those frames */
	/* What the client may still send on all streams together, also on those that were reset. */
	size_t body_credit;
	/* Bytes of previewed DATA frames that were within that credit, and are not read yet. */
	size_t prepaid;
	size_t decoded; /* bytes of heads in the current call of the library */
	bool unread; /* the library was paused, and has input left */
	int64_t budget; /* against floods of frames (http2_spend()); 0 is full, and it falls from there */
	struct instant budget_filled;

	struct charge charge; /* the output that is no longer in its streams */
	size_t buffered; /* charge.buffered of the connection and all its streams */
	size_t settled; /* `buffered` after the last flush */
	uint64_t flushes;
	bool finite; /* the output in `io` has bytes of an answer that is not endless */
	bool shut;
	bool hasty; /* it closes without lingering */

	struct instant deadline; /* when the connection is closed in any case */
	struct instant active; /* the last end of a stream, or the last ping */
	struct instant head_begun; /* of the last stream */
	struct instant probed; /* the last check whether the client's machine is still there */
	uint64_t sent; /* bytes of all bodies so far */
	struct pace socket_pace, window_pace;
	struct {
		bool is_held; /* a probe waits for its answer */
		uint64_t sent_before; /* `sent` at the answer to the last one */
	} ping;
};

/* --- http2_ping.c; the library may call these --- */

/* Answers a ping with these 8 bytes, now or later. False: too many answers wait for the client. */
bool http2_ping_receive(struct http2 *c, const uint8_t *data);
/* Call it when `sent` has grown, and when a stream has got output, with all that it has yet to send. */
void http2_ping_note_output(struct http2 *c, size_t unsent);
/* Queues the answer that is held. False if it has queued none. */
bool http2_ping_release(struct http2 *c);

/* --- http2_pace.c --- */

/* Ends the streams, or the connection, of a client that is too slow. Called regularly. */
void http2_check_timeouts(struct http2 *c);

/* --- http2_session.c --- */

/* Makes c->session, and queues the server's settings. */
void http2_session_open(struct http2 *c);
/* Raises the limit of streams if endless exchanges take much of it. */
void http2_session_widen(struct http2 *c);

/* --- http2_request.c --- */

/* Does what is due on the streams, as far as the client's slice allows; the rest is left to a flush. Returns true if it may have called a
 * handler, other than flows() of an endless exchange. */
bool http2_work(struct http2 *c);

/* --- http2_answer.c --- */

extern const struct exchange_ops http2_exchange_ops;
/* Queues "100 Continue". */
void http2_answer_continue(struct http2_stream *st);
/* Queues a whole answer. Borrows the response for the call. */
void http2_answer_whole(struct http2_stream *st, const struct response *r);
/* Appends the next bytes of the answer's body to the server's `frames`. */
void http2_answer_write(struct http2_stream *st, size_t size);

/* --- http2_conn.c; none of these frees the connection, or may be called by the library unless it says so --- */

/* Queues the final GOAWAY. The library may call it. */
void http2_go_away(struct http2 *c);
/* Ends all streams. The connection sends what is queued, and closes. */
void http2_linger(struct http2 *c);
/* Ends all streams, and sends nothing more. */
void http2_die(struct http2 *c);
/* Resets the connection of a client that does not take its output. */
void http2_cut_off(struct http2 *c);
/* Charges input to the budget. A negative cost refunds input that has turned out useful. The library may call it. */
void http2_spend(struct http2 *c, int64_t cost);
/* The client may send this much more of a body. Such bytes take nothing from the budget, even if they come too late. */
void http2_allow_body(struct http2 *c, size_t bytes);
/* Ends the connection if it has overdrawn its budget. */
void http2_check_budget(struct http2 *c);

/* --- http2_stream.c --- */

/* Ends the process if a call of the library has failed fatally, which only a lack of memory or wrong code can cause. Returns
 * true if it has succeeded. */
bool http2_must(int result);
/* Adds a stream to the connection. */
struct http2_stream *http2_stream_new(struct http2 *c, int32_t id);
void http2_stream_free(struct http2_stream *st);
/* The only way to change its phase. */
void http2_stream_enter(struct http2_stream *st, enum http2_stream_phase phase);
/* Moves the stream to the end of a queue of its connection, or takes it off (NULL). */
void http2_stream_queue(struct http2_stream *st, struct http2_streams *queue);
/* Makes the stream due, unless it is. */
void http2_stream_wake(struct http2_stream *st);
/* Borrows the unsent part of the answer's body. */
struct bytes http2_stream_unsent(const struct http2_stream *st);
/* Appends to the request's body. A small body may be a sign-in with a token, so it is never moved, and is wiped in the end. */
void http2_stream_add_body(struct http2_stream *st, struct bytes more);
void http2_stream_drop_body(struct http2_stream *st);
void http2_stream_release_input(struct http2_stream *st);
void http2_stream_release_output(struct http2_stream *st);
/* Updates the counts of buffered bytes. */
void http2_stream_charge(struct http2_stream *st);
/* For exchange_count_work(). */
void http2_stream_count_work(struct http2_stream *st, size_t bytes);
/* The library has closed the stream, or the connection ends. */
void http2_stream_close(struct http2_stream *st);
/* Drops what the stream holds, and queues RST_STREAM. */
void http2_stream_reset(struct http2_stream *st, nghttp2_error_code code);
/* Resets a stream for which this limit has no room, and logs that. */
void http2_stream_cut(struct http2_stream *st, enum limit which);
/* Resets the stream of a client that is too slow. */
void http2_stream_cut_off(struct http2_stream *st);

#endif
