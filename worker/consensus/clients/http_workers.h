#ifndef WORKER_CONSENSUS_CLIENTS_HTTP_WORKERS_H
#define WORKER_CONSENSUS_CLIENTS_HTTP_WORKERS_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/*
 * Connects the HTTP workers with the replica. Each has a number and a socket of its own. Their requests go to the
 * replica, and its answers go back. Each process is a separate client of the replica, so a replacement never gets
 * answers to its predecessor's requests.
 *
 * Everything happens on the loop's thread.
 */
struct http_workers;

/* Begins without HTTP workers. Calls `drained` when all answers that waited for one of them have left. The result
 * lives as long as the process, and so must the worker and the replica. */
struct http_workers *http_workers_new(
    struct worker *w, struct replica *r, void (*drained)(void *arg), void *arg);

/* Listens for the HTTP workers whose bit is set, and for no others. If an exiting predecessor still has a socket,
 * this blocks for some seconds at most. Ends the process if it cannot listen. */
void http_workers_set(struct http_workers *ds, uint64_t numbers);

/* Tells the HTTP workers if replica_standing() has changed. Call it after each turn of the replica. */
void http_workers_tell_cluster(struct http_workers *ds);

/* Sends an answer of the replica, or drops it if the client has gone. */
void http_workers_answer(struct http_workers *ds, uint32_t client, const struct ipc_answer *a);

/* As ipc_lend(). NULL too if the client is no HTTP worker that is connected. */
struct ipc_loan *http_workers_lend(struct http_workers *ds, uint32_t client, size_t size);
/* Sets *out to the bytes of answers that have not reached the clients of this HTTP worker yet. Leaves it unchanged if
 * the worker has gone. */
void http_workers_unsent(const struct http_workers *ds, uint32_t client, struct unsent *out);

/* Asks every HTTP worker, and those that connect later, to send no more requests. */
void http_workers_pause(struct http_workers *ds);

/* Returns true while requests may still arrive, or answers still wait to be sent. */
bool http_workers_busy(const struct http_workers *ds);

#endif
