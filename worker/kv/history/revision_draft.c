#include "worker/kv/history/revision_draft.h"

#include <assert.h>

#include "worker/kv/changes.h"
#include "worker/kv/history/window.h"

/* An encoded change of a key without the key and its old record, and the length of a lock's new record. */
#define CHANGE_HEAD_BYTES 9
#define LENGTH_BYTES 4

static struct window_change window_change_of(const struct kv_change *c)
{
	uint8_t kind = c->new_record.size == 0 ? WINDOW_DELETE : WINDOW_PUT;

	return (struct window_change){ c->table == TABLE_LOCKS ? WINDOW_LOCK : kind, c->key, c->old_record,
		c->new_record };
}

bool revision_draft_listed(const struct kv_changes *changes, size_t most, struct buf *to)
{
	for (size_t i = 0; i < kv_changes_count(changes) && to->size <= most; i++) {
		struct kv_change c = kv_changes_at(changes, i);
		struct window_change change = window_change_of(&c);

		if (table_has_revisions(c.table))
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
	size_t size =
	    (size_t)rows * CHANGE_HEAD_BYTES + totals->key_bytes + (has_records ? totals->row_bytes : 0);

	*out = (struct kept){ .count = rows, .deletions = rows };
	for (size_t i = 0; i < kv_changes_count(changes); i++) {
		struct kv_change c = kv_changes_at(changes, i);

		if (table_has_revisions(c.table))
			size += CHANGE_HEAD_BYTES + c.key.size + (has_records ? c.old_record.size : 0);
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
	struct window_change change = window_change_of(c);
	struct shared_draft *d = arg;

	if (!table_has_revisions(c->table))
		return ERR_OK;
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
		.has_records = has_records };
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
