#include "worker/kv/history/window_parts.h"
#include "worker/kv/record.h"

/* Answers the reads of window.h. The archive knows the changes up to the recent part's base. If it has no later change of a key,
 * then the key was still the same at that base, and the recent part answers for it. */

#define WALK_CHANGES 256 /* of one step of a growth_walk */

static uint64_t recent_base(const struct window *w)
{
	return recent_extent(w->recent).base;
}

static bool is_readable(const struct window *w, uint64_t revision)
{
	return revision >= window_extent(w).base;
}

uint64_t window_read_bytes(const struct window *w)
{
	return w->archive->read_bytes;
}

uint64_t window_failed_reads(const struct window *w)
{
	return w->archive->failed_reads;
}

uint64_t window_work(const struct window *w)
{
	return w->archive->read_bytes + w->archive->search_work;
}

/* --- pages that are not cached --- */

void window_set_impatient(struct window *w, bool impatient)
{
	w->archive->impatient = impatient;
}

struct bytes window_missed(const struct window *w)
{
	return buf_bytes(&w->archive->missed);
}

void window_forget_missed(struct window *w)
{
	buf_clear(&w->archive->missed);
}

struct value_fetch *window_plan_fetch(const struct window *w)
{
	const struct archive *a = w->archive;

	return a->reader->plan_fetch(
	    a->reader, (const struct page_span *)a->missed.data, a->missed.size / sizeof(struct page_span));
}

/* --- revisions --- */

static struct window_revision find_stamp(const struct window *w, uint64_t revision)
{
	struct window_revision stamp = { 0 };

	/* A lost revision has the time 0. */
	if (revision > window_extent(w).base)
		(void)archive_stamp(w->archive, revision, &stamp);
	return stamp;
}

uint64_t window_time_ms(const struct window *w, uint64_t revision)
{
	return revision > recent_base(w) ? recent_time_ms(w->recent, revision)
					 : find_stamp(w, revision).time_ms;
}

struct window_revision window_at(const struct window *w, uint64_t revision)
{
	struct window_revision found;

	if (revision > recent_base(w))
		return recent_at(w->recent, revision);
	if (revision > window_extent(w).base && archive_revision(w->archive, revision, &found) == ERR_OK)
		return found;
	return (struct window_revision){ 0 };
}

bool window_load_part(const struct window *w, uint64_t revision)
{
	return revision <= recent_base(w) && revision > window_extent(w).base &&
	       archive_load_part(w->archive, revision);
}

void window_raise_floor(struct window *w, uint64_t revision)
{
	if (revision <= window_floor(w))
		return;
	window_drop_below(w, revision);
	w->floor = revision;
	/* If it has written a key twice, one of its events needs a replaced value. */
	if (!window_changes_can_blank(window_at(w, revision).changes, revision))
		window_drop_below(w, revision + 1);
}

void window_drop_older(struct window *w, uint64_t time_ms)
{
	uint64_t last = w->archive->count > 0 ? archive_last_older(w->archive, time_ms) : 0;

	if (w->archive->count == 0 || last == archive_last(w->archive))
		last = recent_last_older(w->recent, time_ms);
	window_raise_floor(w, last);
}

void window_purge(struct window *w, uint64_t compacted)
{
	window_raise_floor(w, compacted);
	if (window_extent(w).base >= compacted)
		return;
	w->blanked = compacted;
	if (compacted > recent_base(w))
		recent_blank(w->recent, compacted);
}

bool window_begins_blanked(const struct window *w)
{
	return window_extent(w).base + 1 == w->blanked;
}

enum err window_draft_first_again(struct window *w, struct segment_draft *out)
{
	struct window_extent extent = window_extent(w);

	if (extent.first_segment_last == 0 ||
	    (w->archive->segments[0]->summary.base == extent.base && !window_begins_blanked(w)))
		return ERR_NOT_FOUND;
	window_begin_draft(w, extent.base, window_wall_ms(w, extent.base), out);
	for (uint64_t number = extent.base + 1; number <= extent.first_segment_last; number++) {
		struct window_revision revision = window_at(w, number);

		if (revision.changes.size == 0)
			return ERR_COMPACTED;
		window_revision_put(&out->revisions, &revision);
		/* Only the time of day follows the changes. */
		if (number == w->blanked)
			window_changes_blank(out->revisions.data + out->revisions.size -
						 sizeof(revision.wall_ms) - revision.changes.size,
			    revision.changes.size);
	}
	return ERR_OK;
}

/* --- keys --- */

static enum err find_archived(const struct window *w, struct segment_position from, struct bytes *record)
{
	struct window_entry next;
	enum err e = archive_find_next(w->archive, from, &next);

	if (e == ERR_OK)
		*record = next.old_record;
	return e;
}

enum err window_find_written(
    const struct window *w, uint64_t revision, struct bytes key, size_t end, struct bytes *record)
{
	if (revision > recent_base(w))
		return recent_find_written(w->recent, revision, key, end, record);
	if (!is_readable(w, revision - 1))
		return ERR_COMPACTED;
	return find_archived(w, (struct segment_position){ key, revision, (uint32_t)end }, record);
}

enum err window_rewind(
    const struct window *w, uint64_t revision, struct bytes key, struct bytes *record, uint64_t *undos)
{
	struct record present;
	enum err e;

	if (revision >= recent_base(w))
		return recent_rewind(w->recent, revision, key, record, undos);
	if (!is_readable(w, revision))
		return ERR_COMPACTED;
	if (record->size > 0 && ((e = record_get(*record, &present)) != ERR_OK || present.modify <= revision))
		return e;
	e = find_archived(w, (struct segment_position){ key, revision + 1, 0 }, record);
	return e == ERR_NOT_FOUND ? recent_rewind(w->recent, recent_base(w), key, record, undos) : e;
}

uint64_t window_unchanged_until(
    const struct window *w, uint64_t revision, struct bytes key, struct bytes record)
{
	return recent_unchanged_until(w->recent, revision, key, record);
}

enum err window_probe_archive(const struct window *w, uint64_t revision, struct range range, uint64_t *until)
{
	return is_readable(w, revision) ? archive_probe(w->archive, revision, range, until) : ERR_COMPACTED;
}

bool window_find_lately_deleted(const struct window *w, struct range range, struct bytes *key)
{
	return recent_find_deleted(w->recent, 0, range, false, key);
}

enum err window_find_deleted(
    const struct window *w, uint64_t revision, struct range range, bool reverse, struct bytes *key)
{
	struct bytes lately, archived;
	bool has_lately = recent_find_deleted(w->recent, revision, range, reverse, &lately);
	enum err e = is_readable(w, revision) ? ERR_NOT_FOUND : ERR_COMPACTED;

	if (e == ERR_NOT_FOUND && revision < recent_base(w))
		e = archive_find_deleted(w->archive, revision, range, reverse, &archived);
	if (e == ERR_OK && (!has_lately || (bytes_compare(archived, lately) > 0) == reverse)) {
		*key = archived;
	} else if (has_lately && e != ERR_COMPACTED) {
		*key = lately;
		e = ERR_OK;
	}
	return e;
}

enum err window_growth(
    const struct window *w, uint64_t revision, struct range range, int64_t *growth, uint64_t *undos)
{
	uint64_t base = recent_base(w);

	if (!is_readable(w, revision))
		return ERR_COMPACTED;
	*growth = recent_growth(w->recent, revision > base ? revision : base, range, undos);
	return revision < base ? archive_growth(w->archive, revision, range, growth) : ERR_OK;
}

static void walk_recent_growth(
    const struct window *w, struct range range, struct growth_walk *walk, uint64_t *undos)
{
	uint64_t newest = recent_extent(w->recent).newest, undos_most = *undos + WALK_CHANGES;

	while (walk->revision < newest && *undos < undos_most) {
		struct bytes changes = recent_at(w->recent, walk->revision + 1).changes;
		struct reader r = reader_of(bytes_from(changes, walk->offset));
		struct window_change c;

		for (; *undos < undos_most && r.left > 0 && window_change_get(&r, &c); ++*undos)
			if (c.kind != WINDOW_LOCK && range_has(range, c.key))
				walk->partial += window_change_growth(c.kind, c.old_record);
		walk->offset = changes.size - r.left;
		if (r.left == 0)
			*walk = (struct growth_walk){ .revision = walk->revision + 1,
				.growth = walk->growth + walk->partial };
	}
}

enum err window_walk_growth(
    const struct window *w, struct range range, struct growth_walk *walk, uint64_t *undos)
{
	if (!is_readable(w, walk->revision))
		return ERR_COMPACTED;
	if (walk->revision >= recent_base(w)) {
		walk_recent_growth(w, range, walk, undos);
		return ERR_OK;
	}
	/* A revision that was begun in memory may have been archived since. */
	*walk = (struct growth_walk){ .revision = walk->revision, .growth = walk->growth };
	return archive_pass_growth(w->archive, &walk->revision, range, &walk->growth);
}

/* --- the versions of a key --- */

static enum err find_last_deletion(
    const struct window *w, uint64_t revision, struct bytes key, struct window_version *out)
{
	uint64_t found = recent_last_deletion(w->recent, revision, key);
	enum err e = found != 0 ? ERR_OK : archive_last_deletion(w->archive, revision, key, &found);

	if (e == ERR_OK)
		*out = (struct window_version){ .revision = found };
	/* The search goes backwards, so damage that has left this revision readable lies beyond all that is still there. */
	return e == ERR_COMPACTED && is_readable(w, revision) ? ERR_NOT_FOUND : e;
}

/* `record` is that of the key as of `revision`. */
static enum err name_version(const struct window *w, uint64_t revision, struct bytes key, struct bytes record,
    struct window_version *out)
{
	struct record r;
	enum err e;

	if (record.size == 0)
		return find_last_deletion(w, revision, key, out);
	if ((e = record_get(record, &r)) != ERR_OK)
		return e;
	*out = (struct window_version){ r.modify, record };
	return r.modify <= revision ? ERR_OK : ERR_COMPACTED;
}

enum err window_version_at(const struct window *w, uint64_t revision, struct bytes key, struct bytes record,
    struct window_version *out, uint64_t *undos)
{
	enum err e = window_rewind(w, revision, key, &record, undos);

	return e != ERR_OK ? e : name_version(w, revision, key, record, out);
}

enum err window_version_before(const struct window *w, struct bytes key, struct window_version *v)
{
	struct bytes record;
	enum err e;

	if (v->revision <= window_extent(w).base)
		return ERR_NOT_FOUND;
	e = v->revision > recent_base(w)
		? recent_find_replaced(w->recent, v->revision, key, &record)
		: find_archived(w, (struct segment_position){ key, v->revision, 0 }, &record);
	if (e != ERR_OK)
		return e == ERR_NOT_FOUND ? ERR_COMPACTED : e;
	return name_version(w, v->revision - 1, key, record, v);
}

/* --- times of day --- */

uint64_t window_timed_from(const struct window *w)
{
	const struct archive *a = w->archive;
	uint64_t from = recent_timed_from(w->recent);

	if (from > recent_base(w) || a->count == 0)
		return from;
	/* A backfill has the times of another member, which may be later than those that follow here. */
	return a->segments[a->count - 1]->summary.last_wall_ms > recent_wall_ms(w->recent, from)
		   ? from
		   : archive_timed_from(a);
}

uint64_t window_wall_ms(const struct window *w, uint64_t revision)
{
	struct archive *a = w->archive;
	struct window_revision stamp;

	if (revision >= recent_base(w))
		return recent_wall_ms(w->recent, revision);
	if (revision < window_timed_from(w))
		return 0;
	if (revision == a->segments[0]->summary.base)
		return a->segments[0]->summary.base_wall_ms;
	return archive_stamp(a, revision, &stamp) == ERR_OK ? stamp.wall_ms : 0;
}

uint64_t window_revision_at(const struct window *w, uint64_t wall_ms)
{
	uint64_t low = window_timed_from(w), high = window_extent(w).newest;
	uint64_t found_ms = window_wall_ms(w, recent_base(w));

	/* Most searches need no file. */
	if (found_ms != 0 && found_ms <= wall_ms)
		low = recent_base(w);
	if ((found_ms = window_wall_ms(w, low)) == 0 || found_ms > wall_ms)
		return 0;
	while (low < high) {
		uint64_t middle = high - (high - low) / 2;

		if ((found_ms = window_wall_ms(w, middle)) == 0)
			return 0;
		if (found_ms <= wall_ms)
			low = middle;
		else
			high = middle - 1;
	}
	return low;
}
