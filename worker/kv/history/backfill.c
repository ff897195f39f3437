#include "worker/kv/history/backfill.h"

#include <stdlib.h>
#include <sys/param.h>

#include "worker/kv/values/collector.h"
#include "worker/kv/history/floor.h"
#include "worker/kv/state.h"

/* A segment is also sealed after this many bytes of values, because a restart forgets what is not adopted. */
#define VALUE_BYTES_MAX ((uint64_t)64 * 1024 * 1024)
/* This share of each limit stays free. Otherwise the window would fetch again what its limits have just dropped. */
#define FREE_SHARE 8

enum backfill_phase { PHASE_GATHERING, PHASE_SEALED, PHASE_COMMITTED, PHASE_WRITING };

struct backfill {
	enum backfill_phase phase;
	uint64_t last; /* the base of the window when the gathering began */
	struct window_position next; /* the revisions after next.revision, up to `last`, are complete */
	uint64_t base_wall_ms; /* of next.revision */
	/* The complete revisions, newest first; each is a window_revision, and then its size as a u32. */
	struct buf revisions;
	struct buf changes; /* the first next.part changes of next.revision */
	uint64_t value_bytes; /* appended to value files for all gathered changes */
	uint64_t file; /* the value file that takes their values now; 0: none yet */
	struct buf files; /* the number (u64) of each file that has taken some; never the head */
};

void backfill_free(struct backfill *b)
{
	if (b == NULL)
		return;
	buf_free(&b->revisions);
	buf_free(&b->changes);
	buf_free(&b->files);
	free(b);
}

/* Lets the collector drop the files of values that no segment will point to. */
static void release_backfill_files(struct kv *kv)
{
	for (struct reader r = reader_of(buf_bytes(&kv->backfill->files)); r.left > 0;) {
		struct ledger_file *f = ledger_find(&kv->values.ledger, wire_get_u64(&r));

		if (f != NULL) {
			f->now.replaced = 0;
			f->changed = kv->unwritten = true;
		}
	}
}

void backfill_cancel(struct kv *kv)
{
	if (kv->backfill != NULL && kv->backfill->phase != PHASE_WRITING)
		release_backfill_files(kv);
	backfill_free(kv->backfill);
	kv->backfill = NULL;
}

static bool is_backfill_outdated(const struct kv *kv)
{
	return kv->backfill->last != window_extent(kv->window).base;
}

/* Finds how far back to fetch. The revision of a compaction is not fetched, because the values that it replaced are compacted. */
static enum err find_least_base(struct kv *kv, uint64_t *least)
{
	enum err e = floor_find_least(kv, least);

	*least = MAX(*least, kv->meta.compacted);
	*least = MAX(*least, kv->unfetchable);
	return e;
}

/* --- gathering --- */

static bool is_near_limit(uint64_t used, uint64_t limit)
{
	return used >= limit - limit / FREE_SHARE;
}

static bool has_window_room(const struct kv *kv, const struct backfill_limits *limits)
{
	struct window_extent extent = window_extent(kv->window);

	return window_can_prepend(kv->window) && !is_near_limit(extent.bytes, window_limit(kv->window)) &&
	       !is_near_limit(extent.archive_bytes + collector_measure(kv).retired, limits->disk_bytes);
}

void backfill_seal(struct kv *kv)
{
	struct backfill *b = kv->backfill;

	if (b == NULL || b->phase != PHASE_GATHERING)
		return;
	if (b->revisions.size == 0) {
		backfill_cancel(kv);
		return;
	}
	buf_free(&b->changes);
	b->phase = PHASE_SEALED;
	kv->unwritten = true;
}

enum err backfill_plan(struct kv *kv, const struct backfill_limits *limits, enum backfill_need *need,
    struct window_position *from)
{
	uint64_t base = window_extent(kv->window).base, least;
	enum err e = find_least_base(kv, &least);
	bool has_room = has_window_room(kv, limits);

	if (e != ERR_OK)
		return e;
	if (kv->backfill != NULL && (is_backfill_outdated(kv) || kv->backfill->next.revision < least))
		backfill_cancel(kv);
	/* The first lack of room within a revision may pass. */
	if (kv->backfill != NULL && !has_room && kv->backfill->next.revision == base &&
	    kv->backfill->next.part > 0) {
		if (kv->cramped == base)
			least = kv->unfetchable = base;
		kv->cramped = base;
	}
	if (kv->backfill != NULL && (!has_room || kv->backfill->next.revision == least))
		backfill_seal(kv);
	if (kv->backfill == NULL && (base <= least || !has_room)) {
		*need = base <= least ? BACKFILL_NOTHING : BACKFILL_ROOM;
		return ERR_OK;
	}
	if (kv->backfill == NULL) {
		kv->backfill = xcalloc(1, sizeof(*kv->backfill));
		kv->backfill->last = kv->backfill->next.revision = base;
	}
	*need = kv->backfill->phase == PHASE_GATHERING ? BACKFILL_EXCERPTS : BACKFILL_SEGMENT;
	*from = kv->backfill->next;
	return ERR_OK;
}

/* A stub of another node would point into the wrong files. */
static bool is_foreign_record_valid(struct bytes encoded, uint64_t revision)
{
	struct record r;

	return encoded.size == 0 ||
	       (!row_is_stub(encoded) && record_get(encoded, &r) == ERR_OK && r.modify <= revision);
}

/* The values get files of their own, which can go when the window has passed their segment. They count as replaced just above the
 * window's base, and not by their own revisions, so the collector keeps them although the window does not reach them yet. */
static enum err store_old_value(struct kv *kv, struct window_change *c)
{
	struct backfill *b = kv->backfill;
	uint64_t bytes = kv->values.ledger.size, file = b->file;
	enum err e = values_store_in(&kv->values, &b->file, c->key, &c->old_record);

	if (b->file != file)
		wire_put_u64(&b->files, b->file);
	b->value_bytes += kv->values.ledger.size - bytes;
	kv->unwritten |= row_is_stub(c->old_record);
	return e != ERR_OK ? e : values_release(&kv->values, c->key, c->old_record, b->last + 1);
}

static enum err add_excerpt_changes(struct kv *kv, struct bytes changes)
{
	struct backfill *b = kv->backfill;
	struct reader r = reader_of(changes);
	struct window_change c;
	enum err e;

	do {
		if (!window_change_get(&r, &c) || !window_change_is_valid(&c) ||
		    !is_foreign_record_valid(c.old_record, b->next.revision) ||
		    !is_foreign_record_valid(c.new_record, b->next.revision))
			return ERR_BAD_REQUEST;
		if (c.kind != WINDOW_LOCK && (e = store_old_value(kv, &c)) != ERR_OK)
			return e;
		window_change_put(&b->changes, &c);
		b->next.part++;
	} while (r.left > 0);
	if (b->changes.size <= MIN(window_limit(kv->window), WINDOW_REVISION_BYTES_MAX))
		return ERR_OK;
	kv->unfetchable = b->next.revision;
	return ERR_TOO_LARGE;
}

static void complete_revision(struct backfill *b, const struct window_excerpt *x)
{
	size_t begin = b->revisions.size;

	window_revision_put(&b->revisions,
	    &(struct window_revision){ x->revision, x->time_ms, buf_bytes(&b->changes), x->wall_ms });
	wire_put_u32(&b->revisions, (uint32_t)(b->revisions.size - begin));
	buf_free(&b->changes);
	b->next = (struct window_position){ .revision = x->revision - 1 };
	b->base_wall_ms = x->base_wall_ms;
}

static bool fills_segment(const struct kv *kv)
{
	const struct backfill *b = kv->backfill;

	return b->next.part == 0 &&
	       (b->revisions.size >= window_segment_bytes(kv->window) || b->value_bytes >= VALUE_BYTES_MAX);
}

enum err backfill_add(struct kv *kv, const struct backfill_limits *limits, struct bytes excerpts)
{
	struct backfill *b = kv->backfill;
	struct reader r = reader_of(excerpts);
	struct window_excerpt x;
	uint64_t least;
	enum err e;

	if (b == NULL || b->phase != PHASE_GATHERING || is_backfill_outdated(kv))
		return ERR_OK;
	if ((e = find_least_base(kv, &least)) != ERR_OK)
		return e;
	while (b->next.revision > least && !fills_segment(kv)) {
		if (!window_excerpt_get(&r, &x) || x.revision != b->next.revision || x.part != b->next.part)
			return ERR_BAD_REQUEST;
		if (x.time_ms < limits->time_ms)
			return ERR_COMPACTED;
		if ((e = add_excerpt_changes(kv, x.changes)) != ERR_OK)
			return e;
		if (!x.more)
			complete_revision(b, &x);
		if (r.left == 0)
			break;
	}
	if (fills_segment(kv))
		backfill_seal(kv);
	return ERR_OK;
}

/* --- the segment --- */

void backfill_note_commit(struct backfill *b)
{
	if (b != NULL && b->phase == PHASE_SEALED)
		b->phase = PHASE_COMMITTED;
}

bool backfill_has_draft(const struct kv *kv)
{
	return kv->backfill != NULL && kv->backfill->phase == PHASE_COMMITTED;
}

void backfill_draft(struct kv *kv, struct segment_draft *out)
{
	struct backfill *b = kv->backfill;

	window_begin_draft(kv->window, b->next.revision, b->base_wall_ms, out);
	buf_reserve(&out->revisions, b->revisions.size);
	for (size_t end = b->revisions.size; end > 0;) {
		size_t size = wire_load_u32(b->revisions.data + end - sizeof(uint32_t));

		end -= sizeof(uint32_t) + size;
		buf_append(&out->revisions, bytes_of(b->revisions.data + end, size));
	}
	buf_free(&b->revisions);
	b->phase = PHASE_WRITING;
}

enum err backfill_can_adopt(struct kv *kv, bool *can)
{
	const struct backfill *b = kv->backfill;
	uint64_t least;
	enum err e = find_least_base(kv, &least);

	*can = e == ERR_OK && b != NULL && b->phase == PHASE_WRITING && !is_backfill_outdated(kv) &&
	       b->next.revision >= least && window_can_prepend(kv->window);
	return e;
}

void backfill_adopt(struct kv *kv, struct segment *s)
{
	window_prepend(kv->window, s);
	/* The window may have had these revisions before, with records of other sizes. */
	cursors_fini(&kv->view.cursors);
	kv->view.cursors = (struct cursors){ 0 };
}

/* The draft may have been canceled, and another one begun. */
void backfill_end_draft(struct kv *kv)
{
	if (kv->backfill != NULL && kv->backfill->phase == PHASE_WRITING)
		backfill_cancel(kv);
}
