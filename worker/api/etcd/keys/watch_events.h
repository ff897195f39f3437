#ifndef WORKER_API_ETCD_KEYS_WATCH_EVENTS_H
#define WORKER_API_ETCD_KEYS_WATCH_EVENTS_H

#include "worker/api/etcd/rpc/grpc.h"

/* Turns the pieces of one watch into responses. A piece may end inside a revision, but a response has whole revisions. So the
 * events of the last one wait here for the rest. */

/* With `fragment`, a larger response is cut into fragments of at most this size, or of one event. As in etcd. */
#define WATCH_FRAGMENT_BYTES ((size_t)2 * 1024 * 1024)

/* Set the first three fields, and zero the rest. */
struct watch_events {
	int64_t id;
	bool fragment;
	uint64_t revision; /* the client has got all events up to here */
	/* The first events of the next revision, as in a kv_events; counted in call.held. */
	struct buf partial;
};

/* Appends the responses for a piece with events, and moves `revision`. Returns false if the piece is malformed. */
bool watch_events_receive(struct call *c, struct watch_events *w, struct kv_events piece);
/* The same for a piece that is packed once for all watches, in `shared`. */
bool watch_events_receive_shared(
    struct call *c, struct watch_events *w, struct kv_events piece, struct shared_piece *shared);
void watch_events_fini(struct call *c, struct watch_events *w);

/* Appends a response without events. `response` has all but its header. */
void watch_events_put_notice(struct call *c, Etcd__WatchResponse response, uint64_t revision);

#endif
