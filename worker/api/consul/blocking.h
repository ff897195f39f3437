#ifndef WORKER_API_CONSUL_BLOCKING_H
#define WORKER_API_CONSUL_BLOCKING_H

#include "worker/api/call.h"

/* A blocking query is a read with `index`. Its answer waits until the index of what it reads is higher, or `wait` is over. */

/* Returns when the query of this call, which begins now, has waited long enough. */
struct instant consul_wait_until(struct call *c);

/* The wait of a query that no watch can follow, and that repeats its read. */
struct consul_poll {
	enum read_level level; /* of the next read */
	struct instant until;
	struct instant due; /* of the next read; INSTANT_NEVER while one is in flight */
};

/* Call it before the first read, which is in env->operation. */
struct consul_poll consul_poll_begin(struct call *c);
/* Takes the index of a read. False: the wait is over. */
bool consul_poll_goes_on(struct call *c, struct consul_poll *p, uint64_t index);
/* For a tick. True: read again now. */
bool consul_poll_take_turn(struct call *c, struct consul_poll *p);

/* The `data` of a route whose `call` is consul_polled_call. It repeats the operation of the parse function, and the
 * route renders the last answer. */
struct consul_polled {
	uint64_t (*index)(const struct answer *a); /* of an answer without an error */
};
extern const struct call_ops consul_polled_call;

#endif
