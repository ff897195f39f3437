#ifndef TESTS_SIM_ETCD_WATCH_LAWS_H
#define TESTS_SIM_ETCD_WATCH_LAWS_H

#include "worker/api/etcd/rpc/proto.h"

/*
 * The laws of one watch of etcd's API, over all its streams, checked against the model. They have the names of watch_laws.h.
 *
 *	ordered		no event and no progress lies before what the watch has had
 *	unique		no event comes twice
 *	reliable	no event is left out, and each has the record that was written
 *	atomic		a response has whole revisions
 *	bookmarkable	neither a progress nor the header of a response with events is ahead of an event that is still due
 *	previous	an event has the replaced record, if and only if the watch asked for it; a compacted one may be missing
 *	filtered	an event has a key and a kind that the watch asked for
 *	no future	no progress is ahead of what has been applied
 */
struct universe;

struct etcd_wish {
	struct bytes key, range_end;
	bool no_puts, no_deletes, previous;
	uint64_t at; /* it has had all events up to this revision; 0: it begins with the present */
};

/* Both move `at`. */
void etcd_watch_laws_on_events(struct universe *u, struct etcd_wish *w, const Etcd__WatchResponse *r);
void etcd_watch_laws_on_progress(struct universe *u, struct etcd_wish *w, uint64_t revision);

#endif
