#ifndef WORKER_API_CONSUL_BLOCKING_H
#define WORKER_API_CONSUL_BLOCKING_H

#include "worker/api/call.h"

/* A blocking query is a read with `index`. Its answer waits until the index of what it reads is higher, or `wait` is over. */

/* Returns when the query of this call, which begins now, has waited long enough. */
struct instant consul_wait_until(struct call *c);

/* The `data` of a route whose `call` is consul_polled_call. That is for reads that no watch can follow: it repeats the operation
 * of the parse function, and the route renders the last answer. */
struct consul_polled {
	uint64_t (*index)(const struct answer *a); /* of an answer without an error */
};
extern const struct call_ops consul_polled_call;

#endif
