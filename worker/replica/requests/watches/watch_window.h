#ifndef WORKER_REPLICA_REQUESTS_WATCHES_WATCH_WINDOW_H
#define WORKER_REPLICA_REQUESTS_WATCHES_WATCH_WINDOW_H

#include "worker/replica/requests/watches/watch_state.h"

/* The reads of watches: the first one, and those by which a watch that is behind gets its events from the window. */

/* Starts the first read of a new watch. May end the watch. */
void watch_open(struct replica *r, struct watch *w);
/* Starts the reads of the watches whose turn it is, and sends the marks that have waited for credit. */
void watches_read(struct replica *r);

#endif
