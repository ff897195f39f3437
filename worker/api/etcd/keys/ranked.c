#include "worker/api/etcd/keys/ranked.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#define BLOCK_BYTES ((size_t)1024 * 1024)

struct ranked_entry {
	RB_ENTRY(ranked_entry) link;
	/* Its place is that of the number, and then of the bytes of `encoded` that the next two name. */
	uint64_t number;
	uint32_t value_at, value_size;
	uint32_t size;
	bool descending;
	bool is_loose; /* it lies in no block */
	uint8_t encoded[] __attribute__((counted_by(size)));
};

/* `added` is not in the tree yet, and follows its equals. */
static int compare_ranked_entries(const struct ranked_entry *added, const struct ranked_entry *other)
{
	int order = (added->number > other->number) - (added->number < other->number);

	if (order == 0)
		order = bytes_compare(bytes_of(added->encoded + added->value_at, added->value_size),
		    bytes_of(other->encoded + other->value_at, other->value_size));
	return order == 0 || (order < 0) == added->descending ? 1 : -1;
}

RB_GENERATE_INTERNAL(ranked_tree, ranked_entry, link, compare_ranked_entries, __attribute__((unused)) static)

static struct kv_record decode_ranked_entry(const struct ranked_entry *e)
{
	struct reader encoded = reader_of(bytes_of(e->encoded, e->size));
	struct kv_record record;

	kv_record_get(&encoded, &record);
	return record;
}

static size_t size_of_ranked_entry(size_t encoded_bytes)
{
	return roundup(sizeof(struct ranked_entry) + encoded_bytes, _Alignof(struct ranked_entry));
}

/* Freeing a million entries one by one would hold the loop, so they lie in blocks. Once a limit is reached, they must be replaceable. */
static struct ranked_entry *allocate_ranked_entry(struct ranked *r, size_t size)
{
	struct buf *block = r->blocks.size == 0 ? NULL : (struct buf *)(r->blocks.data + r->blocks.size) - 1;

	r->bytes += size;
	r->loose += r->has_removed;
	if (r->has_removed)
		return xmalloc(size);
	if (block == NULL || block->cap - block->size < size) {
		block = (struct buf *)buf_extend(&r->blocks, sizeof(*block));
		buf_reserve_exactly(block, MAX(size, MIN(r->bytes, BLOCK_BYTES)));
	}
	return (struct ranked_entry *)buf_extend(block, size);
}

void ranked_add(struct ranked *r, const struct kv_selection *s, const struct kv_record *record)
{
	struct kv_record kept = *record;
	uint8_t size[sizeof(uint32_t)];
	struct ranked_entry *e = NULL;

	kept.byline.size = 0;
	if (r->has_sizes) {
		wire_store_u32(size, (uint32_t)record->value.size);
		kept.value = bytes_of(size, sizeof(size));
	}
	buf_clear(&r->scratch);
	kv_record_put(&r->scratch, &kept);
	e = allocate_ranked_entry(r, size_of_ranked_entry(r->scratch.size));
	*e = (struct ranked_entry){ .number = kv_selection_rank(s, record),
		.size = (uint32_t)r->scratch.size,
		.descending = s->descending,
		.is_loose = r->has_removed };
	memcpy(e->encoded, r->scratch.data, e->size);
	if (s->order == ORDER_VALUE && record->value.size > 0) {
		e->value_at = (uint32_t)(decode_ranked_entry(e).value.data - e->encoded);
		e->value_size = (uint32_t)record->value.size;
	}
	RB_INSERT(ranked_tree, &r->entries, e);
	r->count++;
}

struct ranked_entry *ranked_first(struct ranked *r)
{
	return RB_MIN(ranked_tree, &r->entries);
}

struct ranked_entry *ranked_next(struct ranked_entry *e)
{
	return RB_NEXT(ranked_tree, NULL, e);
}

struct ranked_entry *ranked_last(struct ranked *r)
{
	return RB_MAX(ranked_tree, &r->entries);
}

struct kv_record ranked_record(const struct ranked *r, const struct ranked_entry *e)
{
	struct kv_record record = decode_ranked_entry(e);

	if (r->has_sizes)
		record.value = (struct bytes){ NULL, wire_load_u32(record.value.data) };
	return record;
}

void ranked_remove(struct ranked *r, struct ranked_entry *e)
{
	assert(r->count > 0 && r->loose >= e->is_loose);
	RB_REMOVE(ranked_tree, &r->entries, e);
	r->count--;
	r->has_removed = true;
	if (!e->is_loose)
		return;
	r->loose--;
	r->bytes -= size_of_ranked_entry(e->size);
	free(e);
}

void ranked_free(struct ranked *r)
{
	while (r->loose > 0)
		ranked_remove(r, ranked_first(r));
	for (size_t i = 0; i < r->blocks.size / sizeof(struct buf); i++)
		buf_free((struct buf *)r->blocks.data + i);
	buf_free(&r->blocks);
	buf_free(&r->scratch);
	*r = (struct ranked){ 0 };
}
