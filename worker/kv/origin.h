#ifndef WORKER_KV_ORIGIN_H
#define WORKER_KV_ORIGIN_H

#include "common/wire.h"

/*
 * The record that an import of etcd's data directory leaves in the state (docs/decisions/0099). It is a row of TABLE_SETTINGS, which
 * no entry changes. Earlier versions carry it along unread.
 */

/* The keys of a member of etcd at one moment. In each field, 0 means unknown. */
struct kv_point {
	uint64_t index; /* in etcd's log */
	uint64_t revision;
	uint64_t digest; /* worker/etcdfile/key_census.h */
};

struct kv_origin {
	struct kv_point database, compacted; /* the source's database, and its last compaction */
	struct kv_point imported; /* after the rest of its log. All zeros: there is no record */
	uint64_t overruled; /* a voter without which the source was forced to go on; or 0 */
};

void kv_origin_put(struct buf *b, const struct kv_origin *o);
/* Returns all zeros for anything that is no such record. */
struct kv_origin kv_origin_of(struct bytes record);

#endif
