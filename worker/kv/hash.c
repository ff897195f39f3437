/* Makes XXH3_state_t a complete type, so that it can be on the stack. */
#define XXH_STATIC_LINKING_ONLY
#include <xxhash.h>

#include "common/wire.h"
#include "worker/kv/hash.h"
#include "worker/kv/record.h"

#define HASHED_HEAD_BYTES 5 /* the table, and the length of the key */
/* Up to this size, joining the parts and hashing them at once is faster than a stream. The hash is the same. */
#define JOINED_BYTES_MAX 2048
/* Up to this size, XXH3 uses no vectors. */
#define SCALAR_BYTES_MAX 240

/* Debian's libxxhash has these on x86, where they use the widest vectors of the processor. The hash is the same. */
#pragma weak XXH3_128bits_dispatch
#pragma weak XXH3_128bits_update_dispatch
XXH128_hash_t XXH3_128bits_dispatch(const void *input, size_t size);
XXH_errorcode XXH3_128bits_update_dispatch(XXH3_state_t *state, const void *input, size_t size);

struct kv_hash hash_bytes(struct bytes b)
{
	XXH128_hash_t h = b.size > SCALAR_BYTES_MAX && XXH3_128bits_dispatch != NULL
			      ? XXH3_128bits_dispatch(b.data, b.size)
			      : XXH3_128bits(b.data, b.size);

	return (struct kv_hash){ .high = h.high64, .low = h.low64 };
}

bool hash_equal(struct kv_hash a, struct kv_hash b)
{
	return a.high == b.high && a.low == b.low;
}

/* The first part is the key, and the others are the record. */
static struct kv_hash hash_parts(enum kv_table table, const struct bytes *parts, size_t count)
{
	XXH3_state_t state;
	XXH128_hash_t h;
	uint8_t text[JOINED_BYTES_MAX];
	size_t size = HASHED_HEAD_BYTES, joined = 0;

	text[0] = (uint8_t)table;
	wire_store_u32(text + 1, (uint32_t)parts[0].size);
	for (; joined < count && parts[joined].size <= sizeof(text) - size; size += parts[joined++].size)
		if (parts[joined].size > 0)
			memcpy(text + size, parts[joined].data, parts[joined].size);
	if (joined == count)
		return hash_bytes(bytes_of(text, size));
	XXH3_128bits_reset(&state);
	XXH3_128bits_update(&state, text, size);
	for (; joined < count; joined++)
		(XXH3_128bits_update_dispatch != NULL ? XXH3_128bits_update_dispatch : XXH3_128bits_update)(
		    &state, parts[joined].data, parts[joined].size);
	h = XXH3_128bits_digest(&state);
	return (struct kv_hash){ .high = h.high64, .low = h.low64 };
}

/* The record is `head` and then `rest`. */
static struct kv_hash hash_record(enum kv_table table, struct bytes key, struct bytes head, struct bytes rest)
{
	size_t at = 0;
	const struct bytes byline = table == TABLE_KEYS ? record_find_byline(head, &at) : bytes_of(NULL, 0);
	uint8_t nameless[1 + BYLINE_HEAD_BYTES] = { BYLINE_HEAD_BYTES }; /* with its length */
	size_t end = 0;

	if (byline.size <= BYLINE_HEAD_BYTES)
		return hash_parts(table, (const struct bytes[]){ key, head, rest }, 3);
	memcpy(nameless + 1, byline.data, BYLINE_HEAD_BYTES);
	end = (size_t)(byline.data - head.data) + byline.size;
	return hash_parts(table,
	    (const struct bytes[]){ key, bytes_of(head.data, at + 1), bytes_of(nameless, sizeof(nameless)),
		bytes_from(head, end), rest },
	    5);
}

struct kv_hash hash_share(enum kv_table table, struct bytes key, struct bytes row)
{
	struct stub stub;

	if (table == TABLE_KEYS && row_is_stub(row) && stub_get(row, &stub) == ERR_OK)
		return stub.share;
	return hash_record(table, key, row, (struct bytes){ NULL, 0 });
}

struct kv_hash hash_share_of_parts(struct bytes key, struct bytes head, struct bytes value)
{
	return hash_record(TABLE_KEYS, key, head, value);
}

void hash_add(struct kv_hash *sum, enum kv_table table, struct bytes key, struct bytes row)
{
	hash_add_share(sum, hash_share(table, key, row));
}

void hash_add_share(struct kv_hash *sum, struct kv_hash h)
{
	/* Add modulo 2^128, so that records can be removed in any order. */
	sum->low += h.low;
	sum->high += h.high + (sum->low < h.low ? 1 : 0);
}

void hash_subtract(struct kv_hash *sum, enum kv_table table, struct bytes key, struct bytes row)
{
	struct kv_hash h = hash_share(table, key, row);

	/* The high half comes first, because the borrow depends on the old low half. */
	sum->high -= h.high + (sum->low < h.low ? 1 : 0);
	sum->low -= h.low;
}

struct kv_hash kv_state_hash(const struct kv_meta *m)
{
	struct kv_hash sum = m->hash;
	uint8_t revision[8];

	wire_store_u64(revision, m->revision);
	if (m->level >= FEATURE_LEVEL_REVISIONS)
		hash_add(&sum, TABLE_META, bytes_text("revision"), bytes_of(revision, sizeof(revision)));
	return sum;
}
