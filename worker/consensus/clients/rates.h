#ifndef WORKER_CONSENSUS_CLIENTS_RATES_H
#define WORKER_CONSENSUS_CLIENTS_RATES_H

#include "common/ipc/ipc.h"

/*
 * Limits the requests and bytes per second of each principal, with token buckets that hold one second's worth. A request passes
 * while its buckets are not empty, and may leave a debt. So a request of any size passes in the end.
 *
 * Renewals of leases have a bucket of their own and cost no bytes, so that a busy client does not lose its locks. The bytes of
 * a backup are free, too.
 *
 * Zeroed memory has no limits. Memory is held for principals whose buckets are not full, and for unanswered requests.
 */
struct rates {
	uint64_t requests, bytes; /* per second; 0: no limit */
	struct rate_account *accounts;
	struct rate_payer *payers;
	size_t sweep_at; /* a number of accounts */
};

struct rate_verdict {
	uint32_t retry_s; /* 0: the request passes */
	bool by_bytes; /* which limit refuses it */
};

/* A change fills all buckets. */
void rates_set(struct rates *r, uint64_t requests, uint64_t bytes);
/* Charges the request if it passes. `client` is as in replica_request(). */
struct rate_verdict rates_take(
    struct rates *r, uint64_t principal, uint32_t client, const struct ipc_request *q, struct instant now);
/* Charges an answer to the principal of its request, if rates_take() has passed that. */
void rates_answer(struct rates *r, uint32_t client, const struct ipc_answer *a, struct instant now);
/* No answer will come for this request, or for any request of this client. */
void rates_cancel(struct rates *r, uint32_t client, uint64_t id);
void rates_forget(struct rates *r, uint32_t client);

#endif
