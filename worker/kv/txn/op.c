#include "worker/kv/kv.h"

#include <stdlib.h>

#define WIRE_TABLE "worker/kv/format/kv.def"
#define WIRE_PREFIX kv
#include "common/wire_define.h"

/* Without their byte strings, but with the lengths of those. */
#define STEP_RESULT_HEAD_BYTES 14
#define RECORD_HEAD_BYTES 36

enum {
	STEP_HAS_MORE = 1 << 0,
	STEP_IS_PARTIAL = 1 << 1,
	STEP_IS_COMPACTED = 1 << 2,
	STEP_HIDES_AUTHORS = 1 << 3
};

void kv_step_result_put(struct buf *b, const struct kv_step_result *m)
{
	uint8_t *at = buf_reserve(b, STEP_RESULT_HEAD_BYTES + m->records.size);

	at = wire_write_u8(at, m->kind);
	at = wire_write_u64(at, m->count);
	at = wire_write_u8(at,
	    (uint8_t)((m->more ? STEP_HAS_MORE : 0) | (m->partial ? STEP_IS_PARTIAL : 0) |
		      (m->compacted ? STEP_IS_COMPACTED : 0) | (m->hides_authors ? STEP_HIDES_AUTHORS : 0)));
	b->size = (size_t)(wire_write_bytes(at, m->records) - b->data);
}

bool kv_step_result_get(struct reader *r, struct kv_step_result *m)
{
	uint8_t bits;

	m->kind = wire_get_u8(r);
	m->count = wire_get_u64(r);
	bits = wire_get_u8(r);
	m->more = (bits & STEP_HAS_MORE) != 0;
	m->partial = (bits & STEP_IS_PARTIAL) != 0;
	m->compacted = (bits & STEP_IS_COMPACTED) != 0;
	m->hides_authors = (bits & STEP_HIDES_AUTHORS) != 0;
	m->records = wire_get_bytes(r);
	return !r->bad;
}

/* Records follow each other, and the first versions had no lease. So this bit of the version announces one. */
#define HAS_LEASE (UINT64_C(1) << 63)
#define HAS_FLAGS (UINT64_C(1) << 62) /* likewise for the flags and the lock index */
#define HAS_BYLINE (UINT64_C(1) << 61)

size_t kv_record_put_around_value(struct buf *b, const struct kv_record *m)
{
	bool has_flags = (m->flags | m->lock_index) != 0;
	uint8_t *at = buf_reserve(b, RECORD_HEAD_BYTES + m->key.size + m->content_type.size +
					 kv_record_byline_bytes(m->byline) + m->value.size);
	size_t value_at = 0;

	at = wire_write_bytes(at, m->key);
	at = wire_write_u64(at, m->create);
	at = wire_write_u64(at, m->modify);
	at = wire_write_u64(at, m->version | (m->lease != 0 ? HAS_LEASE : 0) | (has_flags ? HAS_FLAGS : 0) |
				    (m->byline.size > 0 ? HAS_BYLINE : 0));
	at = wire_write_bytes(at, m->content_type);
	if (m->byline.size > 0)
		at = wire_write_bytes(at, m->byline);
	value_at = (size_t)(wire_write_u32(at, (uint32_t)m->value.size) - b->data);
	b->size = value_at + m->value.size;
	if (m->lease != 0)
		wire_put_u64(b, m->lease);
	if (has_flags) {
		wire_put_u64(b, m->flags);
		wire_put_u64(b, m->lock_index);
	}
	return value_at;
}

void kv_record_put(struct buf *b, const struct kv_record *m)
{
	size_t value_at = kv_record_put_around_value(b, m);

	if (m->value.size > 0)
		memcpy(b->data + value_at, m->value.data, m->value.size);
}

bool kv_record_get(struct reader *r, struct kv_record *m)
{
	struct reader in = *r; /* as in wire_define.h */

	m->key = wire_get_bytes(&in);
	m->create = wire_get_u64(&in);
	m->modify = wire_get_u64(&in);
	m->version = wire_get_u64(&in);
	m->content_type = wire_get_bytes(&in);
	m->byline = (m->version & HAS_BYLINE) != 0 ? wire_get_bytes(&in) : (struct bytes){ NULL, 0 };
	m->value = wire_get_bytes(&in);
	m->lease = (m->version & HAS_LEASE) != 0 ? wire_get_u64(&in) : 0;
	m->flags = (m->version & HAS_FLAGS) != 0 ? wire_get_u64(&in) : 0;
	m->lock_index = (m->version & HAS_FLAGS) != 0 ? wire_get_u64(&in) : 0;
	m->version &= ~(HAS_LEASE | HAS_FLAGS | HAS_BYLINE);
	*r = in;
	return !in.bad;
}

void kv_put_step(struct buf *steps, struct bytes key, struct bytes value, struct bytes content_type)
{
	kv_step_put(steps,
	    &(struct kv_step){ .kind = STEP_PUT, .key = key, .value = value, .content_type = content_type });
}

void kv_delete_step(struct buf *steps, struct bytes key)
{
	kv_step_put(steps, &(struct kv_step){ .kind = STEP_DELETE, .key = key });
}

void kv_get_step(struct buf *steps, struct bytes key)
{
	kv_step_put(steps, &(struct kv_step){ .kind = STEP_GET, .key = key });
}

void kv_guard(struct buf *guards, enum kv_guard_kind kind, struct bytes key, uint64_t modify)
{
	kv_guard_put(guards, &(struct kv_guard){ .kind = (uint8_t)kind, .key = key, .number = modify });
}

void kv_step_set_flags(struct kv_step *s, uint64_t key_flags)
{
	s->key_flags = key_flags;
	s->flags |= key_flags != 0 ? KV_FLAGS : 0;
}

static bool is_between(uint64_t revision, uint64_t least, uint64_t most)
{
	return revision >= least && (most == 0 || revision <= most);
}

bool kv_selection_filters(const struct kv_selection *s)
{
	return (s->create_least | s->create_most | s->modify_least | s->modify_most) != 0;
}

bool kv_selection_admits(const struct kv_selection *s, uint64_t create, uint64_t modify)
{
	return is_between(create, s->create_least, s->create_most) &&
	       is_between(modify, s->modify_least, s->modify_most);
}

uint64_t kv_selection_rank(const struct kv_selection *s, const struct kv_record *record)
{
	const uint64_t numbers[ORDER_VALUE + 1] = { [ORDER_VERSION] = record->version,
		[ORDER_CREATE] = record->create,
		[ORDER_MODIFY] = record->modify };

	return numbers[s->order];
}

/* No two records are equal in this order, so the result does not depend on the C library's algorithm. */
static int compare_ranked(const struct kv_ranked *a, const struct kv_ranked *b, bool descending)
{
	int order = a->number != b->number ? (a->number > b->number) - (a->number < b->number)
					   : bytes_compare(a->value, b->value);

	if (order == 0)
		return (a->record.data > b->record.data) - (a->record.data < b->record.data);
	return (order < 0) == descending ? 1 : -1;
}

static int compare_ascending(const void *a, const void *b)
{
	return compare_ranked(a, b, false);
}

static int compare_descending(const void *a, const void *b)
{
	return compare_ranked(a, b, true);
}

struct kv_ranked *kv_selection_sort(const struct kv_selection *s, struct bytes records, size_t *count)
{
	struct reader r = reader_of(records);
	struct buf list = { 0 };
	struct kv_record m;

	for (const uint8_t *at = r.at; r.left > 0 && kv_record_get(&r, &m); at = r.at) {
		struct kv_ranked item = { .record = bytes_of(at, (size_t)(r.at - at)),
			.number = kv_selection_rank(s, &m) };

		if (s->order == ORDER_VALUE)
			item.value = m.value;
		buf_append(&list, bytes_of(&item, sizeof(item)));
	}
	*count = list.size / sizeof(struct kv_ranked);
	if (*count > 1)
		qsort(list.data, *count, sizeof(struct kv_ranked),
		    s->descending ? compare_descending : compare_ascending);
	return (struct kv_ranked *)list.data;
}

bool kv_events_next(struct kv_events *piece, struct watch_event *out)
{
	struct reader r = reader_of(piece->events);
	struct kv_event head, next;

	*out = (struct watch_event){ 0 };
	if (!kv_event_get(&r, &head) || !kv_record_get(&r, &out->record) ||
	    (head.has_previous && !kv_record_get(&r, &out->previous)))
		return false;
	piece->events = bytes_of(r.at, r.left);
	out->number = head.number;
	out->last = kv_event_get(&r, &next) ? next.number == 1 : out->record.modify <= piece->revision;
	return true;
}
