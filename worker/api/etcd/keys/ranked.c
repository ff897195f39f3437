#include "worker/api/etcd/keys/ranked.h"

#include <stdlib.h>
#include <sys/param.h>

void ranked_add(struct ranked *r, const struct kv_record *record)
{
	struct kv_record kept = *record;
	uint8_t size[sizeof(uint32_t)];

	if (r->has_sizes) {
		wire_store_u32(size, (uint32_t)record->value.size);
		kept.value = bytes_of(size, sizeof(size));
	}
	kv_record_put(&r->records, &kept);
	r->count++;
}

/* Waiting for twice the limit keeps the cost of all sorting in proportion to the number of records. */
void ranked_trim(struct ranked *r, const struct kv_selection *s, uint64_t limit)
{
	struct buf best = { 0 };

	if (r->count / 2 < limit)
		return;
	ranked_sort(r, s, limit);
	for (size_t i = 0; i < r->count; i++)
		buf_append(&best, r->order[i].record);
	ranked_free(r);
	r->records = best;
}

void ranked_sort(struct ranked *r, const struct kv_selection *s, uint64_t limit)
{
	r->order = kv_selection_sort(s, buf_bytes(&r->records), &r->count);
	r->count = MIN(r->count, limit);
}

struct kv_record ranked_get(const struct ranked *r, size_t place)
{
	struct reader encoded = reader_of(r->order[place].record), size;
	struct kv_record record;

	kv_record_get(&encoded, &record);
	size = reader_of(record.value);
	if (r->has_sizes)
		record.value = (struct bytes){ NULL, wire_get_u32(&size) };
	return record;
}

size_t ranked_bytes(const struct ranked *r)
{
	return (r->has_sizes ? 1 : 2) * r->records.size + r->count * sizeof(struct kv_ranked);
}

void ranked_free(struct ranked *r)
{
	buf_free(&r->records);
	free(r->order);
	r->order = NULL;
}
