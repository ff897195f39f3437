#ifndef WORKER_REPLICA_REQUESTS_LEASES_WAITERS_H
#define WORKER_REPLICA_REQUESTS_LEASES_WAITERS_H

#include "worker/replica/base/context.h"

/*
 * Clients of this node that ask for a lock (docs/decisions/0033). Their places in line are in the state. This part makes
 * ordinary requests on their behalf. It asks for the lock, looks at it when it may have been granted, renews a lease that was
 * made for it, confirms the grant, and withdraws when the wait is over or the client has gone.
 *
 * The operation of a REQUEST_LOCK is a kv_txn with fences, if any, and one STEP_LOCK. This part sets its `wait_ms`,
 * `number` and `after`. For a lease of the lock's own, the requester chooses a random id. So it may send the request again to the next
 * consensus worker, and keeps its place. `wait_ms` must then be at least 1 if it was before.
 *
 * There is one answer, within `wait_ms` plus `time_ms`. Unless it is an error, its first step has a kv_lock, and a `count` of 1
 * if the client holds the lock.
 */
void waiters_init(struct replica *r);
void waiters_fini(struct replica *r);

/* Takes a request, which is answered in a later turn. Copies. ERR_BAD_REQUEST: it is malformed. */
enum err waiters_ask(struct replica *r, uint32_t client, const struct ipc_request *q);
/* The number of unanswered requests. */
size_t waiters_count(const struct replica *r);
/* Call it with the result of locks_list_affected() when entries have been applied. */
void waiters_wake(struct replica *r, struct bytes leases);
/* Those whose token has expired leave the line at once, and are told so. */
void waiters_wake_expired(struct replica *r);

/* Call it once a turn, before requests are routed. */
void waiters_turn(struct replica *r);
struct instant waiters_deadline(const struct replica *r);
/* Those count too whose clients have left, and whose claims are still to be withdrawn. */
bool waiters_exist(const struct replica *r);

#endif
