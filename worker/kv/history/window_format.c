#include "worker/kv/history/window_format.h"

#include <string.h>

#include "worker/kv/record.h"

#define WIRE_TABLE "worker/kv/history/window.def"
#define WIRE_PREFIX window
#include "common/wire_define.h"

/* In `kind`, this bit announces the byline. */
#define CHANGE_HAS_BYLINE 0x80U

void window_change_put(struct buf *b, const struct window_change *m)
{
	uint8_t *at = buf_reserve(b, WINDOW_CHANGE_HEAD_BYTES + m->key.size + m->old_record.size);

	at = wire_write_u8(at, (uint8_t)(m->kind | (m->byline.size > 0 ? CHANGE_HAS_BYLINE : 0)));
	at = wire_write_bytes(at, m->key);
	b->size = (size_t)(wire_write_bytes(at, m->old_record) - b->data);
	if (m->kind == WINDOW_LOCK)
		wire_put_bytes(b, m->new_record);
	if (m->byline.size > 0)
		wire_put_bytes(b, m->byline);
}

bool window_change_get(struct reader *r, struct window_change *m)
{
	struct reader in = *r; /* as in wire_define.h */
	const uint8_t kind = wire_get_u8(&in);

	m->kind = (uint8_t)(kind & ~CHANGE_HAS_BYLINE);
	m->key = wire_get_bytes(&in);
	m->old_record = wire_get_bytes(&in);
	m->new_record = m->kind == WINDOW_LOCK ? wire_get_bytes(&in) : (struct bytes){ NULL, 0 };
	m->byline = (kind & CHANGE_HAS_BYLINE) != 0 ? wire_get_bytes(&in) : (struct bytes){ NULL, 0 };
	in.bad |= (kind & CHANGE_HAS_BYLINE) != 0 && m->byline.size < BYLINE_HEAD_BYTES;
	*r = in;
	return !in.bad;
}

void window_revision_put_before(struct buf *to, const struct window_revision *revision, size_t size)
{
	wire_put_u64(to, revision->number);
	wire_put_u64(to, revision->time_ms);
	wire_put_u32(to, (uint32_t)size);
}

struct bytes window_revision_changes(struct bytes encoded)
{
	return bytes_of(encoded.data + WINDOW_REVISION_HEAD_BYTES - sizeof(uint64_t),
	    encoded.size - WINDOW_REVISION_HEAD_BYTES);
}

struct window_change window_first_change(struct bytes changes)
{
	struct reader r = reader_of(changes);
	struct window_change c;

	window_change_get(&r, &c);
	return c;
}

uint64_t window_timed_after(uint64_t timed_from, uint64_t last_wall_ms, const struct window_revision *next)
{
	if (next->wall_ms == 0)
		return next->number + 1;
	return next->wall_ms < last_wall_ms ? next->number : timed_from;
}

bool window_change_is_valid(const struct window_change *c)
{
	return c->key.size > 0 && c->kind <= WINDOW_LOCK &&
	       (c->kind == WINDOW_PUT || c->old_record.size > 0 || c->new_record.size > 0);
}

int window_change_growth(enum window_change_kind kind, struct bytes old_record)
{
	return (old_record.size == 0) - (kind == WINDOW_DELETE);
}

bool window_was_created_by(struct bytes record, uint64_t revision)
{
	struct record r;

	return record.size > 0 && (record_get(record, &r) != ERR_OK || r.create <= revision);
}

bool window_changes_can_blank(struct bytes changes, uint64_t revision)
{
	struct reader r = reader_of(changes);
	struct window_change c;
	struct record old;

	while (r.left > 0 && window_change_get(&r, &c))
		if (c.kind != WINDOW_LOCK && c.old_record.size > 0 &&
		    (record_get(c.old_record, &old) != ERR_OK || old.modify == revision))
			return false;
	return changes.size > 0;
}

void window_changes_blank(uint8_t *changes, size_t size)
{
	struct reader r = reader_of(bytes_of(changes, size));
	struct window_change c;
	struct record old;

	while (r.left > 0 && window_change_get(&r, &c))
		if (c.kind != WINDOW_LOCK && c.old_record.size > 0 &&
		    record_get(c.old_record, &old) == ERR_OK && old.value.size > 0)
			memset(changes + (old.value.data - changes), 0, old.value.size);
}
