#ifndef WORKER_HTTP_ARRIVALS_H
#define WORKER_HTTP_ARRIVALS_H

#include "common/report/log_limit.h"
#include "worker/http/core.h"
#include "worker/tls/handshakes.h"

/* The connections of TLS listeners whose handshake has not ended. A handshake has as much time as the head of a
 * request. For server.c only. */
struct arrivals {
	struct server_core *server;
	/* Takes over the stream, which is a plain one if the client does not speak TLS. */
	void (*arrived)(void *arg, struct byte_stream *stream, const struct service *service,
	    struct source source, uint64_t listener);
	void *arg;

	struct handshakes *handshakes;
	TAILQ_HEAD(, arrival) list; /* oldest first */
	struct log_limit failures;
};

/* Set the first three fields before. */
void arrivals_init(struct arrivals *all);
/* Closes all of them. */
void arrivals_fini(struct arrivals *all);

/* Takes over the connected, non-blocking socket. arrived() gets the last three arguments back. */
void arrivals_add(struct arrivals *all, int fd, struct tls *t, const struct service *service,
    struct source source, uint64_t listener);
/* Closes those whose time is over. Called regularly. */
void arrivals_check_timeouts(struct arrivals *all);
/* Closes the oldest. False if there is none. */
bool arrivals_drop_oldest(struct arrivals *all);

#endif
