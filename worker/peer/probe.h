#ifndef WORKER_PEER_PROBE_H
#define WORKER_PEER_PROBE_H

#include "common/conf/conf.h"
#include "common/os/loop.h"

/*
 * Finds out which nodes answer at given peer addresses, without speaking as a node.
 */
struct peer_probe {
	const char *address; /* HOST:PORT; the caller's, borrowed */
	bool connected; /* something accepts connections there, and does not just hang up */
	bool greeted; /* it is a node. From its hello: */
	uint64_t cluster, parent, incarnation;
	bool is_damaged; /* and waits for its repair; it names no cluster then */
	char *id; /* NULL: not known */
	char *why; /* why it was not reached; NULL: no reason known */
};

/* Dials all of them at once, with the secret or certificate of the configuration. Blocks until each has said hello or
 * timed out. Free the results with peer_probe_free(). */
void peer_probe_run(const struct conf *c, struct peer_probe *list, size_t count, struct span timeout);
void peer_probe_free(struct peer_probe *list, size_t count);

/* The same on a running loop, for the life of the process. `done` ends each round, perhaps within peer_probe_start(). */
struct probe_run *peer_probe_open(struct loop *l, struct span timeout, void (*done)(void *arg), void *arg);
/* Borrows the list, which is not empty, until then. */
void peer_probe_start(struct probe_run *r, const struct conf *c, struct peer_probe *list, size_t count);

#endif
