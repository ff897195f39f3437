#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/mem.h"
#include "common/soft_assert.h"
#include "worker/kv/history/window_parts.h"

/* Of the limit of memory. Revisions beyond the first share are archived, the second share at a time. */
#define RECENT_SHARE 32
#define SEGMENT_SHARE 64
/* Where the first share is less than this, it is larger, up to an eighth. */
#define RECENT_BYTES_LEAST ((uint64_t)8 * 1024 * 1024)
/* A summary takes over 500 bytes. With less memory than this, a segment would free less, and so push revisions out. */
#define ARCHIVING_BYTES_LEAST ((uint64_t)16 * 1024)
/* Writes wait while a segment's revisions are copied. */
#define SEGMENT_BYTES_MAX ((uint64_t)2 * 1024 * 1024)
#define PAGE_BYTES_MAX ((uint64_t)8 * 1024)

struct window *window_new(uint64_t revision)
{
	struct window *w = xcalloc(1, sizeof(*w));

	w->recent = recent_new(revision);
	w->archive = xcalloc(1, sizeof(*w->archive));
	w->committed = revision;
	return w;
}

void window_free(struct window *w)
{
	if (w == NULL)
		return;
	recent_free(w->recent);
	archive_fini(w->archive);
	free(w->archive);
	free(w);
}

struct window_extent window_extent(const struct window *w)
{
	struct window_extent extent = recent_extent(w->recent);
	const struct archive *a = w->archive;

	if (a->count > 0) {
		extent.base = a->base;
		extent.changes += a->changes - a->passed_changes;
		extent.bytes += a->memory_bytes;
		extent.archive_bytes = a->file_bytes;
		extent.first_segment_last = a->segments[0]->summary.last;
	}
	return extent;
}

/* --- growing and shrinking --- */

/* Call it whenever the recent part has changed. Nothing can be undone across a gap, and the oldest revisions give way first. */
static void fit_archive(struct window *w)
{
	struct archive *a = w->archive;
	struct window_extent recent;

	if (a->count == 0)
		return;
	recent = recent_extent(w->recent);
	if (archive_last(a) != recent.base)
		archive_drop_through(a, UINT64_MAX);
	while (a->count > 0 && a->memory_bytes + recent.bytes > w->limit)
		archive_drop_through(a, a->segments[0]->summary.last);
}

void window_set_limit(struct window *w, uint64_t bytes)
{
	w->limit = bytes;
	recent_set_limit(w->recent, bytes);
	fit_archive(w);
}

uint64_t window_limit(const struct window *w)
{
	return w->limit;
}

enum err window_record(
    struct window *w, uint64_t time_ms, uint64_t wall_ms, struct kv_changes *changes, struct table *t)
{
	enum err e = recent_record(w->recent, time_ms, wall_ms, changes, t);

	fit_archive(w);
	return e;
}

bool window_append(struct window *w, const struct window_revision *revision)
{
	bool is_taken = recent_append(w->recent, revision);

	fit_archive(w);
	return is_taken;
}

void window_reset_timed(struct window *w, uint64_t revision, uint64_t wall_ms)
{
	recent_reset_timed(w->recent, revision, wall_ms);
	w->floor = 0;
	archive_drop_through(w->archive, UINT64_MAX);
}

void window_reset(struct window *w, uint64_t revision)
{
	window_reset_timed(w, revision, 0);
}

void window_drop_below(struct window *w, uint64_t revision)
{
	archive_drop_through(w->archive, revision > 0 ? revision - 1 : 0);
	recent_drop_below(w->recent, revision);
}

uint64_t window_floor(const struct window *w)
{
	return MAX(window_extent(w).base, w->floor);
}

/* --- archiving --- */

void window_set_reader(struct window *w, struct window_reader *reader)
{
	w->archive->reader = reader;
}

void window_note_commit(struct window *w)
{
	w->committed = recent_extent(w->recent).newest;
}

bool window_wants_segment(const struct window *w)
{
	uint64_t kept = MAX(w->limit / RECENT_SHARE, MIN(w->limit / 8, RECENT_BYTES_LEAST));

	return w->limit >= ARCHIVING_BYTES_LEAST && w->committed != w->tried &&
	       recent_extent(w->recent).bytes > kept;
}

/* Returns the last revision of the next segment; 0 if too little is committed to fill one. */
static uint64_t choose_segment_end(const struct window *w, uint64_t most, size_t *bytes)
{
	struct window_extent recent = recent_extent(w->recent);
	uint64_t last = recent.base;

	*bytes = 0;
	for (; *bytes < most || last == recent.base; last++) {
		size_t next;

		if (last >= MIN(w->committed, recent.newest))
			return 0;
		next = WINDOW_REVISION_HEAD_BYTES + recent_at(w->recent, last + 1).changes.size;
		if (last > recent.base && *bytes + next > most)
			break;
		*bytes += next;
	}
	return last;
}

size_t window_segment_bytes(const struct window *w)
{
	return (size_t)MIN(w->limit / SEGMENT_SHARE, SEGMENT_BYTES_MAX);
}

void window_begin_draft(
    const struct window *w, uint64_t base, uint64_t base_wall_ms, struct segment_draft *out)
{
	out->base = base;
	out->base_wall_ms = base_wall_ms;
	out->page_bytes = MIN(window_segment_bytes(w) / 2, PAGE_BYTES_MAX);
	segment_draft_clear(out);
}

bool window_draft_segment(struct window *w, struct segment_draft *out)
{
	uint64_t base = recent_extent(w->recent).base, last;
	size_t bytes;

	if (!window_wants_segment(w))
		return false;
	if ((last = choose_segment_end(w, window_segment_bytes(w), &bytes)) == 0) {
		w->tried = w->committed;
		return false;
	}
	window_begin_draft(w, base, recent_wall_ms(w->recent, base), out);
	if (last == base + 1 && (out->shared = recent_share(w->recent, last)) != NULL)
		return true;
	buf_reserve(&out->revisions, bytes);
	for (uint64_t number = out->base + 1; number <= last; number++) {
		struct window_revision revision = recent_at(w->recent, number);

		window_revision_put(&out->revisions, &revision);
	}
	return true;
}

bool window_can_adopt(const struct window *w, const struct segment *s)
{
	struct window_extent recent = recent_extent(w->recent);

	return s->summary.base <= recent.base && recent.base < s->summary.last &&
	       s->summary.last <= recent.newest;
}

void window_adopt(struct window *w, struct segment *s)
{
	uint64_t base = window_extent(w).base;

	soft_assert(window_can_adopt(w, s));
	recent_drop_below(w->recent, s->summary.last + 1);
	archive_add(w->archive, s);
	/* The window may have become shorter since the draft. */
	archive_drop_through(w->archive, base);
	fit_archive(w);
}

bool window_can_prepend(const struct window *w)
{
	const struct archive *a = w->archive;

	return w->limit >= ARCHIVING_BYTES_LEAST &&
	       (a->count == 0 || a->base == a->segments[0]->summary.base);
}

/* An image lacks the time of day of its revision, and all earlier times would not count without it. */
static void date_recent_base(struct window *w)
{
	const struct archive *a = w->archive;

	if (a->count > 0)
		recent_date_base(w->recent, a->segments[a->count - 1]->summary.last_wall_ms);
}

void window_prepend(struct window *w, struct segment *s)
{
	assert(window_can_prepend(w) && s->summary.last == window_extent(w).base);
	archive_prepend(w->archive, s);
	fit_archive(w);
	date_recent_base(w);
}

void window_replace_first(struct window *w, struct segment *s)
{
	archive_replace_first(w->archive, s);
	fit_archive(w);
}

void window_restore(struct window *w, struct segment *const *segments, size_t count)
{
	struct window_extent recent = recent_extent(w->recent);
	struct archive *a = w->archive;

	for (size_t i = 0; i < count; i++)
		archive_add(a, segments[i]);
	if (a->count > 0 && a->base < recent.base && archive_last(a) <= recent.newest)
		recent_drop_below(w->recent, archive_last(a) + 1);
	else
		archive_drop_through(a, UINT64_MAX);
	fit_archive(w);
	date_recent_base(w);
}

void window_take_dropped(struct window *w, struct buf *bases)
{
	buf_append(bases, buf_bytes(&w->archive->dropped));
	buf_free(&w->archive->dropped);
}

void window_rest(struct window *w)
{
	archive_rest(w->archive);
}
