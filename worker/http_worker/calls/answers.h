#ifndef WORKER_HTTP_WORKER_CALLS_ANSWERS_H
#define WORKER_HTTP_WORKER_CALLS_ANSWERS_H

#include "worker/http_worker/role.h"

/* Receives the consensus worker's messages. Ensures that every flight ends with an answer, even if the consensus worker is slow or
 * dies. */

/* The consensus worker itself answers a request whose time is over. If it does not, the HTTP worker answers this much
 * later. */
#define ANSWERS_SLACK_MS 500

/* Makes the timer that ends flights whose time is over. */
void answers_start(struct http *h);
/* Sends away the clients that would hold up a stop, now and from now on: watchers, and those that wait for a lock. */
void answers_stop(struct http *h);

/* The handlers of the connection to the consensus worker. `arg` is the struct http. */
extern const struct ipc_handlers answers_ipc_handlers;

#endif
