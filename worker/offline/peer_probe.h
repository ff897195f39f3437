#ifndef WORKER_OFFLINE_PEER_PROBE_H
#define WORKER_OFFLINE_PEER_PROBE_H

#include "common/conf/conf.h"

/*
 * Finds out which nodes answer at given peer addresses, from a process that is not a node itself.
 */
struct peer_probe {
	const char *address; /* HOST:PORT; the caller's, borrowed */
	bool connected; /* something accepts connections there */
	bool greeted; /* it is a node. From its hello: */
	uint64_t cluster, incarnation;
	char *id; /* NULL: not known */
	char *why; /* why it was not reached; NULL: no reason known */
};

/* Dials all of them at once, with the secret or certificate of the configuration. Blocks until each has said hello or
 * timed out. Free the results with peer_probe_free(). */
void peer_probe_run(const struct conf *c, struct peer_probe *list, size_t count, struct span timeout);
void peer_probe_free(struct peer_probe *list, size_t count);

#endif
