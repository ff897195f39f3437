#ifndef WORKER_API_CONSUL_BLOCKING_H
#define WORKER_API_CONSUL_BLOCKING_H

#include "worker/api/long_poll.h"
#include "worker/api/pager.h"

/* A blocking query is a read with `index`. Its answer waits until the index of what it reads is higher, or `wait` is over. A read
 * without `index` is a query whose wait is over from the start. */
struct blocking_query {
	struct pager pager; /* what it reads; the caller calls pager_fini() */
	struct long_poll poll;
	struct instant until; /* the end of the wait */
};

/* Begins the query of a call, at the level of env->operation. Starts no flight. */
void blocking_init(struct call *c, struct blocking_query *b, const struct kv_step *step);
/* Starts the flight for env->operation, which is a read of the query. */
void blocking_ask(struct call *c, struct blocking_query *b);
/* The wait is also over when this HTTP worker stops. */
bool blocking_is_over(const struct call *c, const struct blocking_query *b);
/* The query begins to wait, or goes on with that, and is counted with its memory. */
void blocking_wait(struct call *c, const struct blocking_query *b);
/* Call it before the response begins. Cancels the watch, if there is one. */
void blocking_end_wait(struct call *c, struct blocking_query *b);
/* Call it first in stop(). If the HTTP worker needs the room of this query, this shortens its wait, as Consul's protocol allows. */
void blocking_give_way(const struct call *c, struct blocking_query *b);
/*
 * The client may have its index from a node that is ahead of this one, and must not get a lower one. `reached` is how far this node
 * was at the last read. If that read was stale and behind the client, and would be the answer, this makes the query linearizable and
 * returns true. The caller then reads again.
 */
bool blocking_raise_level(const struct call *c, struct blocking_query *b, uint64_t reached);

#endif
