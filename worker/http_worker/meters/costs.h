#ifndef WORKER_HTTP_WORKER_METERS_COSTS_H
#define WORKER_HTTP_WORKER_METERS_COSTS_H

#include "worker/http_worker/calls/calls.h"

/* Begins the measurement of a REQUEST_HOT that the consensus worker has permitted. */
void costs_measure(struct ipc *to, const struct flight *f);
/* During a measurement, these tell the consensus worker what a flight costs: by client, and by key if that is wanted. */
void costs_of_request(struct ipc *to, const struct flight *f, struct bytes operation);
void costs_of_answer(struct ipc *to, const struct flight *f, const struct ipc_answer *a);
/* Tells it what each client holds now: answers and events that it has not taken, and what its calls have collected or reserved. */
void costs_of_memory(struct http *h, uint64_t sample);

#endif
