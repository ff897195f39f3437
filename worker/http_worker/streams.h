#ifndef WORKER_HTTP_WORKER_STREAMS_H
#define WORKER_HTTP_WORKER_STREAMS_H

#include "worker/http_worker/role.h"

/*
 * Answers that are streams. The client gets the head of the response first, and then each piece as the consensus worker
 * sends it. Every request in flight may have a stream. Each stream has its own credit (flight.h), so a slow client
 * delays no other.
 *
 * A stream is aborted when the consensus worker dies, or when a piece is late. Watches have other rules (watching.h).
 *
 * Aborting a stream ends the response in such a way that the client notices (exchange_break()).
 */

/* Sends the head of the response, which is in h->response. Removes the flight if the client is gone. */
void stream_begin(struct http *h, struct flight *f);
/* Passes the next answer of the consensus worker on to the client. Removes the flight if the stream has ended or the
 * client is gone. */
void stream_take(struct http *h, struct flight *f, const struct ipc_answer *a);
/* Gives the consensus worker new credit for the bytes that the client has taken. */
void stream_feed(struct http *h, struct flight *f);
/* Aborts the stream and removes the flight. `why` is for the log. */
void stream_break(struct http *h, struct flight *f, const char *why);
/* Removes the flight of a client that is gone. */
void stream_drop(struct http *h, struct flight *f);

#endif
