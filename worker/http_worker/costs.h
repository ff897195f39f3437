#ifndef WORKER_HTTP_WORKER_COSTS_H
#define WORKER_HTTP_WORKER_COSTS_H

#include "worker/http_worker/calls.h"

/* During a measurement (GET /v1/hot), these tell the consensus worker what a flight costs, by client and by key. */
void costs_of_request(struct ipc *to, const struct flight *f, struct bytes operation);
void costs_of_answer(struct ipc *to, const struct flight *f, size_t result_bytes);

#endif
