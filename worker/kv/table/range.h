#ifndef WORKER_KV_TABLE_RANGE_H
#define WORKER_KV_TABLE_RANGE_H

#include "worker/kv/kv.h"

/* The keys in [from, to). With an empty `to` the range has no end. Both bounds are borrowed. */
struct range {
	struct bytes from, to;
};

/* The range of a key, a prefix or an interval. It may borrow from `room`, which is overwritten. */
struct range range_of(enum kv_scope scope, struct bytes key, struct bytes to, struct buf *room);
/* The part of a range that a scan reaches after `key`; all of it if `key` is empty. `room` as above, but another one. */
struct range range_after(struct range r, struct bytes key, bool reverse, struct buf *room);
bool range_ends_after(struct range r, struct bytes key);
bool range_has(struct range r, struct bytes key);

/* Finds the keys that are in both ranges. False: there are none. */
bool range_intersect(struct range a, struct range b, struct range *out);

#endif
