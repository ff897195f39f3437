#include "worker/kv/history/feed.h"

#include <assert.h>

#include "common/soft_assert.h"
#include "worker/kv/changes.h"
#include "worker/kv/history/events.h"
#include "worker/kv/state.h"

#define FEED_RECORD_BYTES_MAX ((size_t)8 * 1024 * 1024)

/* A copied change is: key, revision, table, whether it deletes, old record, new record, and of a deletion the byline. Both
 * records are empty if they were left out. */

struct feed_place {
	uint64_t shared : 24; /* which shared revision has the change, counted from 1; 0: it is copied */
	uint64_t offset : 40; /* in the changes of that revision, or of the feed */
};

struct fed_change {
	struct kv_change change;
	uint64_t revision;
	bool deletes;
	struct bytes byline; /* of a deletion */
};

static size_t count_shared(const struct feed *f)
{
	return f->shared.size / sizeof(struct blob *);
}

static struct blob *shared_at(const struct feed *f, size_t i)
{
	return ((struct blob **)f->shared.data)[i];
}

void feed_free(struct feed *f)
{
	for (size_t i = 0; i < count_shared(f); i++)
		blob_unref(shared_at(f, i));
	buf_free(&f->shared);
	buf_free(&f->places);
	buf_free(&f->changes);
}

/* A stub that stays sends the watches that want its value to the window. That also deals with damage, which no key has now. */
static enum err load_if_cached(struct feed *f, struct values *v, struct kv_change *c)
{
	struct bytes record = c->old_record;
	enum err e;

	if (c->table != TABLE_KEYS || !row_is_stub(record) ||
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

static void add_feed_place(struct feed *f, uint64_t revision, size_t shared, size_t offset)
{
	struct feed_place place = { shared & 0xffffff, offset & 0xffffffffff };

	assert(place.shared == shared && place.offset == offset);
	soft_assert(revision >= f->last);
	if (f->count++ == 0)
		f->first = revision;
	f->last = revision;
	buf_append(&f->places, bytes_of(&place, sizeof(place)));
}

static enum err copy_to_feed(
    struct feed *f, struct kv *kv, struct kv_change c, struct bytes byline, bool previous)
{
	const bool deletes = c.new_record.size == 0;
	enum err e;

	add_feed_place(f, kv->meta.revision, 0, f->changes.size);
	wire_put_bytes(&f->changes, c.key);
	wire_put_u64(&f->changes, kv->meta.revision);
	wire_put_u8(&f->changes, (uint8_t)c.table);
	wire_put_u8(&f->changes, deletes);
	if (f->changes.size > FEED_RECORD_BYTES_MAX)
		c.old_record.size = c.new_record.size = 0;
	if (previous && (e = load_if_cached(f, &kv->values, &c)) != ERR_OK)
		return e;
	wire_put_bytes(&f->changes, c.old_record);
	wire_put_bytes(&f->changes, c.new_record);
	if (deletes)
		wire_put_bytes(&f->changes, byline);
	return ERR_OK;
}

/* Adds the next changes of the last shared revision, which has `all` of them. */
static void refer_to_shared(
    struct feed *f, uint64_t revision, struct bytes all, struct reader *r, uint64_t count)
{
	for (struct window_change c; count > 0; count--) {
		add_feed_place(f, revision, count_shared(f), all.size - r->left);
		window_change_get(r, &c);
	}
}

enum err feed_add(struct feed *f, struct kv *kv, const struct kv_changes *changes, bool previous)
{
	size_t listed = kv_changes_count(changes), ranges = changes_range_count(changes), next = 0;
	struct bytes shared = { NULL, 0 };
	struct reader r;
	enum err e = ERR_OK;

	if (ranges > 0) {
		struct blob *revision = blob_ref(changes->revision);

		buf_append(&f->shared, bytes_of(&revision, sizeof(struct blob *)));
		shared = window_revision_changes(blob_bytes(revision));
	}
	/* The shared revision has the listed changes too, but not their new records. */
	r = reader_of(shared);
	for (size_t i = 0; e == ERR_OK && i <= listed; i++) {
		struct window_change passed;

		for (; next < ranges && changes_range_at(changes, next).position == i; next++)
			refer_to_shared(
			    f, kv->meta.revision, shared, &r, changes_range_at(changes, next).range->rows);
		if (i == listed || !table_has_revisions(kv_changes_at(changes, i).table))
			continue;
		e = copy_to_feed(f, kv, kv_changes_at(changes, i), buf_bytes(&changes->byline), previous);
		if (ranges > 0)
			window_change_get(&r, &passed);
	}
	return e;
}

static struct fed_change read_shared_change(const struct feed *f, struct feed_place place)
{
	struct bytes revision = blob_bytes(shared_at(f, (size_t)place.shared - 1)),
		     all = window_revision_changes(revision);
	struct window_change c = window_first_change(bytes_from(all, place.offset));

	return (struct fed_change){
		.change = { .table = TABLE_KEYS, .key = c.key, .old_record = c.old_record },
		.revision = wire_load_u64(revision.data),
		.deletes = true,
		.byline = window_first_change(all).byline,
	};
}

static struct fed_change read_fed_change(const struct feed *f, size_t i)
{
	struct feed_place place = ((const struct feed_place *)f->places.data)[i];
	struct fed_change fed = { 0 };
	struct reader r;

	if (place.shared != 0)
		return read_shared_change(f, place);
	r = reader_of(buf_bytes_from(&f->changes, place.offset));
	fed.change.key = wire_get_bytes(&r);
	fed.revision = wire_get_u64(&r);
	fed.change.table = (enum kv_table)wire_get_u8(&r);
	fed.deletes = wire_get_u8(&r) != 0;
	fed.change.old_record = wire_get_bytes(&r);
	fed.change.new_record = wire_get_bytes(&r);
	if (fed.deletes)
		fed.byline = wire_get_bytes(&r);
	return fed;
}

struct bytes feed_key(const struct feed *f, size_t i)
{
	return read_fed_change(f, i).change.key;
}

void feed_read(const struct feed *f, size_t from, size_t to, const struct kv_watch *watch, bool hides_authors,
    size_t bytes, struct buf *out)
{
	struct audience audience = { .hides_authors = hides_authors };
	struct event_piece p = piece_begin(watch, bytes, &audience, out);

	for (size_t i = from; i <= to && !p.full; i++) {
		struct fed_change fed = read_fed_change(f, i);
		struct kv_change c = fed.change;
		bool deletes = fed.deletes;

		if (!piece_offer(&p, fed.revision, c.table, c.key, deletes))
			continue;
		p.byline = fed.byline;
		/* A stub or a damaged record ends the piece too. The state lane deals with it when it reads the window. */
		if (c.old_record.size == 0 && c.new_record.size == 0 &&
		    (!deletes || (watch->flags & WATCH_PREVIOUS) != 0))
			p.full = true;
		else
			(void)piece_add(&p, &c); /* an error makes the piece full */
	}
	piece_end(&p, f->last);
}
