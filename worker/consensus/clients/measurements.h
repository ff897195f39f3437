#ifndef WORKER_CONSENSUS_CLIENTS_MEASUREMENTS_H
#define WORKER_CONSENSUS_CLIENTS_MEASUREMENTS_H

#include "common/ipc/hot.h"
#include "worker/replica/replica.h"
#include "worker/worker.h"

/*
 * The measurements that admins have asked for: GET /v1/hot and GET /v1/clients. Each adds up the costs that the HTTP workers
 * report for some seconds, and then answers. While there is none, nothing is reported (docs/decisions/0075).
 */
#define MEASUREMENTS_MAX 16

struct measurements;

/* Calls tell() when the HTTP workers need a new ipc_measuring. They live as long as the process. */
struct measurements *measurements_new(
    struct worker *w, struct replica *r, void (*tell)(void *arg, uint64_t sample), void *arg);
/* What the HTTP workers must report. */
enum hot_scope measurements_scope(const struct measurements *all);

/* Answers `asker` when the time is over, or refuses at once. Borrows it until then, or until it is forgotten. */
void measurements_begin(struct measurements *all, struct ipc *asker, const struct ipc_measure *asked);
void measurements_add(struct measurements *all, const struct ipc_cost *cost);
/* These end measurements without an answer: that of one request, if it is one, and all of an HTTP worker. */
void measurements_cancel(struct measurements *all, const struct ipc *asker, uint64_t id);
void measurements_forget(struct measurements *all, const struct ipc *asker);

#endif
