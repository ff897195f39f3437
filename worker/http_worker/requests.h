#ifndef WORKER_HTTP_WORKER_REQUESTS_H
#define WORKER_HTTP_WORKER_REQUESTS_H

#include "worker/http_worker/role.h"

/* Takes requests. Answers those that this process can answer alone, and begins a call for each of the others. */

void requests_start(struct http *h);

/* The handlers of the server, as described in struct server_handlers. `arg` is the struct http. */
size_t request_body_max(void *arg, const struct exchange *x, const struct request *q, const char **option);
bool request_passes(void *arg, const struct exchange *x, const struct request *q);
void request_begin(void *arg, struct exchange *x, const struct request *q);
void request_refuse(void *arg, const struct exchange *x, const struct request *q, enum err e,
    struct bytes why, struct response *out);
bool request_streams(void *arg, const struct exchange *x, const struct request *q);
void request_input(void *arg, uint64_t tag, struct bytes piece, bool last);
void request_gone(void *arg, uint64_t tag);
void request_flows(void *arg, uint64_t tag);

#endif
