#include "worker/http/sharing/shared_body.h"

#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "common/crc.h"

/* Most bodies leave at once, so the first of each size goes without a CRC. When it has left, another of that size may be kept twice. */
#define NO_CRC UINT64_MAX

struct shared_body {
	UT_hash_handle hh;
	uint64_t key[2]; /* size and CRC */
	bool listed; /* not if another body has the same key */
	size_t references;
	struct memory_allotment allotment;
	uint8_t *data;
};

struct bytes shared_body_bytes(const struct shared_body *b)
{
	return bytes_of(b->data, (size_t)b->key[0]);
}

size_t shared_body_part(const struct shared_body *b)
{
	return shared_body_bytes(b).size / b->references;
}

static unsigned hash_body_key(const uint64_t key[2])
{
	return (unsigned)(key[0] ^ key[1]);
}

static struct shared_body *find_shared_body(const struct shared_bodies *all, const uint64_t key[2])
{
	struct shared_body *found = NULL;

	HASH_FIND_BYHASHVALUE(hh, all->table, key, 2 * sizeof(*key), hash_body_key(key), found);
	return found;
}

static uint8_t *keep_body_bytes(struct bytes body, struct buf *movable)
{
	uint8_t *data = NULL;

	if (movable == NULL)
		return memcpy(xmalloc(body.size), body.data, body.size);
	/* Only its size is counted. */
	buf_shrink(movable);
	data = movable->data;
	*movable = (struct buf){ 0 };
	return data;
}

struct shared_body *shared_body_ref(
    struct shared_bodies *all, struct bytes body, struct buf *movable, struct memory_allotment *allotment)
{
	uint64_t key[2] = { body.size, NO_CRC };
	struct shared_body *found = find_shared_body(all, key), *b;
	bool is_equal = found != NULL && bytes_equal(shared_body_bytes(found), body);

	if (found != NULL && !is_equal) {
		key[1] = crc32c(0, body);
		found = find_shared_body(all, key);
		is_equal = found != NULL && bytes_equal(shared_body_bytes(found), body);
	}
	if (is_equal) {
		found->references++;
		memory_allotment_release(allotment);
		return found;
	}
	b = xmalloc(sizeof(*b));
	*b = (struct shared_body){ .key = { key[0], key[1] },
		.listed = found == NULL,
		.references = 1,
		.data = keep_body_bytes(body, movable) };
	if (b->listed)
		HASH_ADD_BYHASHVALUE(hh, all->table, key, sizeof(key), hash_body_key(key), b);
	memory_allotment_move(&b->allotment, allotment);
	all->bytes += b->allotment.bytes > 0 ? 0 : body.size;
	return b;
}

void shared_body_unref(struct shared_bodies *all, struct shared_body *b)
{
	if (--b->references > 0)
		return;
	if (b->listed)
		HASH_DELETE(hh, all->table, b);
	all->bytes -= b->allotment.bytes > 0 ? 0 : shared_body_bytes(b).size;
	memory_allotment_release(&b->allotment);
	free(b->data);
	free(b);
}
