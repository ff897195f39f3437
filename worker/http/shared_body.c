#include "worker/http/shared_body.h"

#include <stdlib.h>
#include <string.h>
#include <uthash.h>

#include "common/crc.h"

struct shared_body {
	UT_hash_handle hh;
	uint64_t key[2]; /* size and CRC */
	bool listed; /* not if another body has the same key */
	size_t references;
	struct memory_claim claim;
	uint8_t data[];
};

struct bytes shared_body_bytes(const struct shared_body *b)
{
	return bytes_of(b->data, (size_t)b->key[0]);
}

size_t shared_body_part(const struct shared_body *b)
{
	return shared_body_bytes(b).size / b->references;
}

struct shared_body *shared_body_ref(struct shared_bodies *all, struct bytes body, struct memory_claim *claim)
{
	const uint64_t key[2] = { body.size, crc32c(0, body) };
	struct shared_body *found, *b;

	HASH_FIND_BYHASHVALUE(hh, all->table, key, sizeof(key), (unsigned)key[1], found);
	if (found != NULL && bytes_equal(shared_body_bytes(found), body)) {
		found->references++;
		memory_claim_release(claim);
		return found;
	}
	b = xmalloc(sizeof(*b) + body.size);
	*b = (struct shared_body){ .key = { key[0], key[1] }, .listed = found == NULL, .references = 1 };
	memcpy(b->data, body.data, body.size);
	if (b->listed)
		HASH_ADD_BYHASHVALUE(hh, all->table, key, sizeof(key), (unsigned)key[1], b);
	memory_claim_move(&b->claim, claim);
	all->bytes += b->claim.bytes > 0 ? 0 : body.size;
	return b;
}

void shared_body_unref(struct shared_bodies *all, struct shared_body *b)
{
	if (--b->references > 0)
		return;
	if (b->listed)
		HASH_DELETE(hh, all->table, b);
	all->bytes -= b->claim.bytes > 0 ? 0 : shared_body_bytes(b).size;
	memory_claim_release(&b->claim);
	free(b);
}
