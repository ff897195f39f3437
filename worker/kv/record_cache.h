#ifndef WORKER_KV_RECORD_CACHE_H
#define WORKER_KV_RECORD_CACHE_H

#include "worker/kv/kv.h"

/*
 * The whole records of stubs that were read lately, so that a get of a hot key needs no system call. A record is found by its
 * share of the state hash, which names its content. So nothing in here is ever stale. The oldest records make way for new ones.
 * Zeroed memory is a cache that keeps nothing.
 */
struct record_cache {
	uint8_t *ring;
	size_t ring_bytes;
	uint64_t end; /* of the newest record, counted from the first that was ever added */
	uint64_t *slots; /* by share: where a record ends, like `end`; 0: none */
	size_t slot_count;
};

/* Forgets all records, and keeps this many bytes of them from now on. */
void record_cache_resize(struct record_cache *c, size_t bytes);
void record_cache_fini(struct record_cache *c);
/* Copies a record, unless it is large. */
void record_cache_add(struct record_cache *c, struct kv_hash share, struct bytes record);
/* Lends a record until the next one is added. False: it is not there. */
bool record_cache_find(const struct record_cache *c, struct kv_hash share, struct bytes *record);

#endif
