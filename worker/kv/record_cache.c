#include "worker/kv/record_cache.h"

#include <stdlib.h>
#include <string.h>

#include "worker/kv/hash.h"

/* For a larger one, the system call is the smaller part of a read. */
#define RECORD_BYTES_MAX 2048
#define BYTES_A_SLOT 64

/* It follows its record. */
struct cached_tail {
	struct kv_hash share;
	size_t size;
};

void record_cache_fini(struct record_cache *c)
{
	free(c->ring);
	free(c->slots);
	*c = (struct record_cache){ 0 };
}

void record_cache_resize(struct record_cache *c, size_t bytes)
{
	record_cache_fini(c);
	if (bytes < RECORD_BYTES_MAX + sizeof(struct cached_tail))
		return;
	c->ring_bytes = bytes;
	c->ring = xmalloc(bytes);
	c->slot_count = bytes / BYTES_A_SLOT;
	c->slots = xcalloc(c->slot_count, sizeof(*c->slots));
}

void record_cache_add(struct record_cache *c, struct kv_hash share, struct bytes record)
{
	const struct cached_tail tail = { share, record.size };
	size_t size = record.size + sizeof(tail), at;

	if (c->ring == NULL || record.size > RECORD_BYTES_MAX)
		return;
	/* No record goes round the end of the ring. */
	if ((at = c->end % c->ring_bytes) + size > c->ring_bytes) {
		c->end += c->ring_bytes - at;
		at = 0;
	}
	memcpy(c->ring + at, record.data, record.size);
	memcpy(c->ring + at + record.size, &tail, sizeof(tail));
	c->end += size;
	c->slots[share.low % c->slot_count] = c->end;
}

bool record_cache_find(const struct record_cache *c, struct kv_hash share, struct bytes *record)
{
	uint64_t end = c->ring == NULL ? 0 : c->slots[share.low % c->slot_count];
	struct cached_tail tail;
	const uint8_t *at;

	/* Newer records may have begun to overwrite it. */
	if (end == 0 || c->end - end + sizeof(tail) + RECORD_BYTES_MAX > c->ring_bytes)
		return false;
	at = c->ring + (end - sizeof(tail)) % c->ring_bytes;
	memcpy(&tail, at, sizeof(tail));
	if (!hash_equal(tail.share, share))
		return false;
	*record = bytes_of(at - tail.size, tail.size);
	return true;
}
