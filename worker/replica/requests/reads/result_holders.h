#ifndef WORKER_REPLICA_REQUESTS_READS_RESULT_HOLDERS_H
#define WORKER_REPLICA_REQUESTS_READS_RESULT_HOLDERS_H

#include <stddef.h>
#include <stdint.h>

/*
 * Estimates which clients have left large results untaken. A requester reports only the sum for all its clients. When the sum falls,
 * those with the least are taken to have read: a client that reads has little outstanding. Zeroed memory has no holders.
 */
#define RESULT_HOLDERS_MAX 8

struct result_holders {
	struct result_holder {
		uint64_t flow;
		size_t bytes;
	} list[RESULT_HOLDERS_MAX];
	size_t count;
	size_t bytes; /* their sum */
};

/* The client was given a result. If the list is full, it replaces the one with the least. */
void result_holders_add(struct result_holders *all, uint64_t flow, size_t bytes);
/* At most this much is untaken now. */
void result_holders_settle(struct result_holders *all, size_t untaken);
size_t result_holders_bytes(const struct result_holders *all, uint64_t flow);

#endif
