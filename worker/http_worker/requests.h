#ifndef WORKER_HTTP_WORKER_REQUESTS_H
#define WORKER_HTTP_WORKER_REQUESTS_H

#include "worker/http_worker/role.h"

/*
 * Answers requests, either from this process alone or with the answer of the consensus worker. Every request gets
 * exactly one answer, even if the consensus worker is slow or dies. A write is never sent to it twice.
 */

/* The consensus worker itself answers a request whose time is over. If it does not, the HTTP worker answers this much
 * later. */
#define REQUESTS_SLACK_MS 500

/* Makes the timer that ends requests whose time is over. */
void requests_start(struct http *h);
/* Sends away the clients that would hold up a stop, now and from now on: watchers, and those that wait for a lock. */
void requests_stop(struct http *h);

/* The handlers of the server, as described in struct server_handlers. `arg` is the struct http. */
size_t request_body_max(void *arg, const struct exchange *x, const struct request *q, const char **option);
bool request_passes(void *arg, const struct exchange *x, const struct request *q);
void request_begin(void *arg, struct exchange *x, const struct request *q);
void request_refuse(void *arg, const struct exchange *x, const struct request *q, enum err e,
    struct bytes why, struct response *out);
void request_gone(void *arg, uint64_t tag);
void request_flows(void *arg, uint64_t tag);

/* The handlers of the connection to the consensus worker. `arg` is the struct http. */
extern const struct ipc_handlers requests_ipc_handlers;

#endif
