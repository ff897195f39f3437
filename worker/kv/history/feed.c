#include "worker/kv/history/feed.h"

#include "worker/kv/history/events.h"
#include "worker/kv/state.h"

#define FEED_RECORD_BYTES_MAX ((size_t)8 * 1024 * 1024)

/* A change is: key, revision, table, whether it deletes, old record, new record. Both records are empty if they were left out. */

void feed_free(struct feed *f)
{
	buf_free(&f->offsets);
	buf_free(&f->changes);
}

/* A stub that stays sends the watches that want its value to the window. That also deals with damage, which no key has now. */
static enum err load_if_cached(struct feed *f, struct values *v, struct kv_change *c)
{
	struct bytes record = c->old_record;
	enum err e;

	if (c->table != TABLE_KEYS || !row_is_stub(record) || row_is_abridged(record) ||
	    (f->sought_bytes += row_record_bytes(record)) > FEED_RECORD_BYTES_MAX)
		return ERR_OK;
	buf_clear(&v->missed);
	v->impatient = true;
	e = values_load(v, c->key, &record);
	v->impatient = false;
	if (e == ERR_OK && v->missed.size == 0)
		c->old_record = record;
	return e == ERR_DAMAGED ? ERR_OK : e;
}

enum err feed_add(struct feed *f, struct kv *kv, const struct kv_changes *changes, bool previous)
{
	uint64_t revision = kv->meta.revision;
	enum err e;

	for (size_t i = 0; i < kv_changes_count(changes); i++) {
		struct kv_change c = kv_changes_at(changes, i);

		if (!table_has_revisions(c.table))
			continue;
		if (f->count++ == 0)
			f->first = revision;
		f->last = revision;
		wire_put_u64(&f->offsets, f->changes.size);
		wire_put_bytes(&f->changes, c.key);
		wire_put_u64(&f->changes, revision);
		wire_put_u8(&f->changes, (uint8_t)c.table);
		wire_put_u8(&f->changes, c.new_record.size == 0);
		if (f->changes.size > FEED_RECORD_BYTES_MAX)
			c.old_record.size = c.new_record.size = 0;
		if (previous && (e = load_if_cached(f, &kv->values, &c)) != ERR_OK)
			return e;
		wire_put_bytes(&f->changes, c.old_record);
		wire_put_bytes(&f->changes, c.new_record);
	}
	return ERR_OK;
}

static struct reader reader_of_feed(const struct feed *f, size_t i)
{
	size_t offset = (size_t)wire_load_u64(f->offsets.data + 8 * i);

	return reader_of(bytes_of(f->changes.data + offset, f->changes.size - offset));
}

struct bytes feed_key(const struct feed *f, size_t i)
{
	struct reader r = reader_of_feed(f, i);

	return wire_get_bytes(&r);
}

void feed_read(
    const struct feed *f, size_t from, size_t to, const struct kv_watch *watch, size_t bytes, struct buf *out)
{
	struct event_piece p = piece_begin(watch, bytes, out);
	struct reader r = reader_of_feed(f, from);

	for (size_t i = from; i <= to && !p.full; i++) {
		struct kv_change c = { .key = wire_get_bytes(&r) };
		uint64_t revision = wire_get_u64(&r);
		enum kv_table table = (enum kv_table)wire_get_u8(&r);
		bool deletes = wire_get_u8(&r) != 0;

		c.old_record = wire_get_bytes(&r);
		c.new_record = wire_get_bytes(&r);
		if (!piece_offer(&p, revision, table, c.key, deletes))
			continue;
		/* A stub or a damaged record ends the piece too. The state lane deals with it when it reads the window. */
		if (c.old_record.size == 0 && c.new_record.size == 0 &&
		    (!deletes || (watch->flags & WATCH_PREVIOUS) != 0))
			p.full = true;
		else
			piece_add(&p, &c);
	}
	piece_end(&p, f->last);
}
