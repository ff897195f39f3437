#include "worker/kv/history/revision_draft.h"

#include <assert.h>

#include "worker/kv/changes.h"
#include "worker/kv/history/window.h"

#define LENGTH_BYTES 4 /* of a lock's new record, or of a byline */

/* The first change takes the byline, and leaves *byline empty for the others. */
static struct window_change window_change_of(const struct kv_change *c, struct bytes *byline)
{
	const uint8_t kind = c->new_record.size == 0 ? WINDOW_DELETE : WINDOW_PUT;
	const struct window_change change = { c->table == TABLE_LOCKS ? WINDOW_LOCK : kind, c->key,
		c->old_record, c->new_record, *byline };

	byline->size = 0;
	return change;
}

bool revision_draft_listed(const struct kv_changes *changes, size_t most, struct buf *to)
{
	struct bytes byline = buf_bytes(&changes->byline);

	for (size_t i = 0; i < kv_changes_count(changes) && to->size <= most; i++) {
		struct kv_change c = kv_changes_at(changes, i);
		struct window_change change;

		if (!table_has_revisions(c.table))
			continue;
		change = window_change_of(&c, &byline);
		window_change_put(to, &change);
	}
	return to->size <= most;
}

/* --- shared revisions --- */

/* Returns the size of the encoded changes, and sets the other numbers. */
static size_t measure_changes(const struct kv_changes *changes, bool has_records, struct kept *out)
{
	const struct range_totals *totals = &changes->totals;
	uint32_t rows = (uint32_t)changes->deleted.rows;
	size_t size = (size_t)rows * WINDOW_CHANGE_HEAD_BYTES + totals->key_bytes +
		      (has_records ? totals->row_bytes : 0);

	if (changes->byline.size > 0)
		size += LENGTH_BYTES + changes->byline.size;
	*out = (struct kept){ .count = rows, .deletions = rows };
	for (size_t i = 0; i < kv_changes_count(changes); i++) {
		struct kv_change c = kv_changes_at(changes, i);

		if (table_has_revisions(c.table))
			size += WINDOW_CHANGE_HEAD_BYTES + c.key.size + (has_records ? c.old_record.size : 0);
		if (c.table == TABLE_LOCKS)
			size += LENGTH_BYTES + c.new_record.size;
		if (c.table != TABLE_KEYS)
			continue;
		out->count++;
		out->creations += c.old_record.size == 0;
		out->deletions += c.new_record.size == 0;
	}
	return size;
}

bool revision_draft_measure(const struct kv_changes *changes, struct kept *out)
{
	size_t size = measure_changes(changes, true, out);

	kept_set_shared(out, size);
	return size <= WINDOW_REVISION_BYTES_MAX;
}

struct shared_draft {
	struct blob *blob;
	size_t size; /* of what is filled */
	bool has_records;
	struct bytes byline; /* until a change has taken it */
	struct buf piece; /* what comes next */
};

static void take_draft_piece(struct shared_draft *d)
{
	assert(d->piece.size <= d->blob->size - d->size);
	memcpy(d->blob->data + d->size, d->piece.data, d->piece.size);
	d->size += d->piece.size;
	buf_clear(&d->piece);
}

static enum err draft_shared_change(void *arg, const struct kv_change *c)
{
	struct shared_draft *d = arg;
	struct window_change change;

	if (!table_has_revisions(c->table))
		return ERR_OK;
	change = window_change_of(c, &d->byline);
	if (!d->has_records)
		change.old_record.size = 0;
	window_change_put(&d->piece, &change);
	take_draft_piece(d);
	return ERR_OK;
}

enum err revision_draft_share(
    struct kv_changes *changes, struct table *t, struct window_revision head, bool has_records)
{
	struct kept numbers;
	size_t size = measure_changes(changes, has_records, &numbers);
	struct shared_draft d = { .blob = blob_alloc(WINDOW_REVISION_HEAD_BYTES + size),
		.has_records = has_records,
		.byline = buf_bytes(&changes->byline) };
	enum err e;

	assert(changes->revision == NULL);
	changes->revision = d.blob;
	window_revision_put_before(&d.piece, &head, size);
	take_draft_piece(&d);
	e = changes_walk(changes, t, draft_shared_change, &d);
	wire_put_u64(&d.piece, head.wall_ms);
	take_draft_piece(&d);
	assert(e != ERR_OK || d.size == d.blob->size);
	buf_free(&d.piece);
	return e;
}
