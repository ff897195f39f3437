#ifndef WORKER_REPLICA_REQUESTS_WATCHES_WATCH_WINDOW_H
#define WORKER_REPLICA_REQUESTS_WATCHES_WATCH_WINDOW_H

#include "worker/replica/requests/watches/watch_state.h"

/* The reads of watches: the first one, and those by which a watch that is behind gets its events from the window. */

/* Would a stale read find r->meta.revision, and nothing else to refuse than a lack of grants? */
bool watches_know_present(const struct replica *r);
/* Begins a new watch, or starts its first read. May end the watch. */
void watch_open(struct replica *r, struct watch *w);
/* Starts the reads of the watches whose turn it is, and sends the marks that have waited for credit. */
void watches_read(struct replica *r);

#endif
