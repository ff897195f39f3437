#ifndef WORKER_TLS_HANDSHAKES_H
#define WORKER_TLS_HANDSHAKES_H

#include "common/os/loop.h"
#include "worker/tls/tls_stream.h"

/*
 * The TLS handshakes of a process. Any stranger can ask for one, and each takes as much CPU time as dozens of requests.
 * So a lane computes them, and the loop goes on serving established connections (docs/decisions/0026).
 *
 * A connection takes no memory of OpenSSL until it has sent something and its turn has come. The owner of a handshake
 * keeps its deadline, and limits the number of connections. Everything here is called on the loop's thread.
 */
struct handshakes;
struct handshake;

/* The most handshakes that have begun and not ended; each takes about 50 KiB. At the limit, one whose far end has
 * been silent for HANDSHAKES_PATIENCE_MS gives way to a new one. */
#define HANDSHAKES_BEGUN_MAX 1024
#define HANDSHAKES_PATIENCE_MS 500

/* The thread starts with the first handshake. */
struct handshakes *handshakes_new(struct loop *l);
/* All handshakes must have ended or been cancelled. Accepts NULL. */
void handshakes_free(struct handshakes *all);

#define HANDSHAKE_CLOSED "the other side closed the connection during the TLS handshake"

/* The handshake has ended, and is freed. The owner takes over the stream. If that is NULL, the socket is closed, and
 * `problem` says why; it is borrowed for the call, and NULL if the far end has left without sending anything. */
typedef void handshake_done(void *arg, struct byte_stream *stream, const char *problem);

/* Both take over the connected plain stream and take a reference to the settings. They call `done` once, in a later
 * turn. If an accepted connection does not begin with TLS, `done` gets the plain stream back, with nothing read. */
struct handshake *handshake_accept(
    struct handshakes *all, struct byte_stream *socket, struct tls *t, handshake_done *done, void *arg);
struct handshake *handshake_dial(struct handshakes *all, struct byte_stream *socket, struct tls *t,
    const struct addr *to, handshake_done *done, void *arg);
/* Closes the socket, and does not call `done`. Accepts NULL. */
void handshake_cancel(struct handshake *h);

/* From now on counts the handshakes of this process that are completed, and those that fail or are cancelled after
 * their first byte. Borrows the counters until the process ends. */
struct metric_counter;
void handshakes_count(struct metric_counter *completed, struct metric_counter *failed);

#endif
