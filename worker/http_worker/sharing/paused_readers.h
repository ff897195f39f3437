#ifndef WORKER_HTTP_WORKER_SHARING_PAUSED_READERS_H
#define WORKER_HTTP_WORKER_SHARING_PAUSED_READERS_H

#include "common/clock.h"

/*
 * etcd never cuts off a client that pauses in an answer. Under the program etcd, such a client stays until others need what it
 * holds (docs/decisions/0071). Zeroed memory is ready for use.
 */
struct paused_readers {
	struct instant looked; /* at the node, with this verdict: */
	bool are_spared;
	struct instant
	    awaited; /* since when each look has found allotments that wait; INSTANT_NEVER: the last did not */
	uint64_t backup_refusals; /* at the last look */
};

/* The function spares_readers() of struct server_handlers. Its argument is the struct http. */
bool paused_readers_are_spared(void *arg);

#endif
