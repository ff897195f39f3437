#ifndef WORKER_REPLICA_BASE_ANSWER_STREAMS_H
#define WORKER_REPLICA_BASE_ANSWER_STREAMS_H

#include <uthash.h>

#include "worker/replica/base/context.h"

/*
 * A request can be answered by a stream: many answers, sent only as far as the client has given credit (common/ipc/ipc.h).
 * Any number of streams may be open. A client here is an HTTP worker.
 *
 * To answer with a stream, embed a struct answer_stream in your own struct. The functions of struct answer_stream_kind
 * are called when there is credit, and when the client has cancelled the request.
 *
 * A stream ends with its last piece, with an error, or when its client cancels it. Afterwards its struct may be opened
 * for another request.
 */
struct answer_stream;

struct answer_stream_kind {
	/* There is credit. Make one piece and pass it to answer_stream_send(), now or later. Not called again before
	 * that. */
	void (*feed)(struct replica *r, struct answer_stream *s);
	/* The client has cancelled the request or is gone. The stream is closed already. */
	void (*cancelled)(struct replica *r, struct answer_stream *s);
};

struct answer_stream {
	const struct answer_stream_kind *kind; /* NULL: the stream is closed */
	uint64_t key[2]; /* the client, and the id of its request */
	uint64_t revision; /* sent with each answer */
	uint64_t floor; /* sent with an error */
	struct answer_stream
	    *payer; /* the stream whose credit and feed() it uses: itself, unless its owner sets another */
	int64_t credit; /* in bytes; negative after a piece that was larger than the credit */
	uint64_t shared; /* this and the next: sent with the next piece only */
	bool requested;
	bool begun; /* the first answer was sent */
	bool busy; /* feed() was called, and its piece has not been sent yet */
	UT_hash_handle by_key;
};

void answer_streams_init(struct replica *r);
void answer_streams_fini(struct replica *r);

/* Opens the stream for this request. feed() is not called before answer_stream_begin(). */
void answer_stream_open(struct replica *r, struct answer_stream *s, const struct answer_stream_kind *kind,
    uint32_t client, uint64_t id);
bool answer_stream_is_open(const struct answer_stream *s);
/* Sends the first answer, which uses no credit. */
void answer_stream_begin(struct replica *r, struct answer_stream *s, struct bytes first);
/* The same with further fields. Sets id, `more` and revision. */
void answer_stream_begin_with(struct replica *r, struct answer_stream *s, struct ipc_answer a);
/* Sends a piece and subtracts its size from the credit. `last` closes the stream. */
void answer_stream_send(struct replica *r, struct answer_stream *s, struct bytes piece, bool last);
/* Closes the stream with this answer, whose id it sets. */
void answer_stream_end(struct replica *r, struct answer_stream *s, struct ipc_answer a);
/* Closes the stream with an error, which tells the client that the answer is incomplete. */
void answer_stream_break(struct replica *r, struct answer_stream *s, enum err e, const char *why);
/* The answer with which that closes it, for a caller that adds fields. */
struct ipc_answer answer_stream_error(const struct answer_stream *s, enum err e, const char *why);

/* Returns NULL if there is no such stream, or if it has ended. */
struct answer_stream *answer_streams_find(const struct replica *r, uint32_t client, uint64_t id);
/* For messages from clients. A message for a stream that has already ended is ignored. */
void answer_streams_credit(struct replica *r, uint32_t client, uint64_t id, uint32_t bytes);
void answer_streams_cancel(struct replica *r, uint32_t client, uint64_t id);
/* The client is gone: cancels all its streams. */
void answer_streams_forget(struct replica *r, uint32_t client);
size_t answer_streams_count(const struct replica *r);

#endif
