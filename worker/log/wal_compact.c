#include <assert.h>
#include <stdlib.h>

#include "worker/log/wal_begins.h"
#include "worker/log/wal_files.h"
#include "worker/log/wal_index.h"
#include "worker/log/wal_segment.h"

/* Drops segments: the oldest ones (wal_compact), or all (wal_reset). */

static void throw_away(struct wal *w, const struct wal_segment *s)
{
	struct wal_gone *g = xcalloc(1, sizeof(*g));

	*g = (struct wal_gone){ atomic_load(&w->gone), s->head.number, s->bytes, s->file };
	while (!atomic_compare_exchange_weak(&w->gone, &g->next, g))
		;
}

/* Forgets the first `count` segments. The log must no longer need them. */
static void forget_segments(struct wal *w, size_t count)
{
	assert(count < w->segment_count);
	wal_index_forget(w, count);
	for (size_t i = 0; i < count; i++)
		throw_away(w, &w->segments[i]);
	w->segment_count -= count;
	for (size_t i = 0; i < w->segment_count; i++)
		w->segments[i] = w->segments[count + i];
}

/* May the log begin with this segment? Its first entry must follow the base that its head names. That is not so if a
 * later entry has discarded the base. */
static bool may_begin(const struct wal *w, size_t place, uint64_t index)
{
	uint64_t base = w->segments[place].head.base.index;

	return base <= index && wal_index_first(w, place) == base + 1;
}

/* Returns the place of the segment with which the compacted log begins. */
static size_t find_first_kept(const struct wal *w, uint64_t index, uint64_t keep_bytes)
{
	uint64_t bytes = 0, freed = 0;
	size_t place = 0;

	for (size_t i = 0; i < w->segment_count; i++)
		bytes += w->segments[i].bytes;
	for (size_t i = 1; i < w->segment_count && bytes > keep_bytes; i++) {
		freed += w->segments[i - 1].bytes;
		if (!may_begin(w, i, index))
			continue;
		place = i;
		bytes -= freed;
		freed = 0;
	}
	return place;
}

enum err wal_compact(struct wal *w, uint64_t index, uint64_t keep_bytes)
{
	size_t place = find_first_kept(w, index, keep_bytes);

	if (place == 0)
		return ERR_OK;
	/* Before the sweep can find these segments. */
	atomic_store(&w->begins, w->segments[place].head.number);
	w->base = w->segments[place].head.base;
	forget_segments(w, place);
	return ERR_OK;
}

enum err wal_roll(struct wal *w, uint64_t *index)
{
	*index = w->last.index;
	atomic_store(&w->purged_below, wal_last_segment(w)->head.number + 1);
	return wal_segment_change(w, 0);
}

bool wal_begins_after_roll(const struct wal *w)
{
	return w->segments[0].head.number >= atomic_load(&w->purged_below);
}

enum err wal_reset(struct wal *w, struct raft_pos base, uint64_t time_ms, struct raft_hard hard)
{
	struct wal_head head = {
		.number = wal_last_segment(w)->head.number + 1,
		.cluster = w->o.cluster,
		.incarnation = w->o.incarnation,
		.base = base,
		.base_time_ms = time_ms,
		.hard = hard,
	};
	const char *name;
	enum err e;

	assert(hard.term >= w->hard.term && hard.term >= base.term);
	if ((e = wal_segment_begin(w, &head, false, &name)) != ERR_OK)
		return e;
	if ((e = disk_sync(wal_last_segment(w)->file)) != ERR_OK)
		return e;
	if ((e = wal_segment_publish(w, name)) != ERR_OK)
		return e;
	/* Not earlier: a crash before the new segment has its name must leave the old log. */
	forget_segments(w, w->segment_count - 1);
	w->hard = hard;
	w->base = w->last = base;
	w->last_time_ms = time_ms;
	return ERR_OK;
}

/* Call it while `filling` is set. The new name must be durable before the file gets a new head. */
static enum err recycle_gone(struct wal *w, struct wal_gone *g)
{
	enum err e;

	assert(atomic_load(&w->filling) && w->next == NULL);
	if ((e = disk_rename(w->o.disk, wal_path_of(g->number).text, WAL_NEXT)) != ERR_OK ||
	    (e = disk_sync_dir(w->o.disk, WAL_DIR)) != ERR_OK ||
	    (e = disk_open(w->o.disk, WAL_NEXT, DISK_WRITE, &w->next)) != ERR_OK)
		return e;
	w->next_bytes = g->bytes;
	w->next_was = g->number;
	g->bytes = 0; /* none are freed */
	atomic_store(&w->spare, WAL_SPARE_READY);
	return ERR_OK;
}

/* A segment of large batches ends a little early. Its file can grow by the rest. */
static bool is_worth_recycling(const struct wal *w, const struct wal_gone *g)
{
	return g->bytes > w->o.segment_bytes / 16 * 15 && g->bytes <= w->o.segment_bytes;
}

static enum err dispose_of_gone(struct wal *w, struct wal_gone *g, bool may_recycle)
{
	if (may_recycle && g->number >= atomic_load(&w->purged_below) && is_worth_recycling(w, g) &&
	    !atomic_exchange(&w->filling, true)) {
		bool wanted = w->next == NULL;
		enum err e = wanted ? recycle_gone(w, g) : ERR_OK;

		atomic_store(&w->filling, false);
		if (wanted)
			return e;
	}
	return disk_unlink(w->o.disk, wal_path_of(g->number).text);
}

enum err wal_drop_purged_spare(struct wal *w, bool *again)
{
	enum err e = ERR_OK;

	*again = atomic_exchange(&w->filling, true);
	if (*again)
		return ERR_OK;
	if (wal_next_is_purged(w)) {
		disk_close(&w->next);
		atomic_fetch_sub(&w->disk_bytes, w->next_bytes);
		w->next_bytes = w->next_was = 0;
		atomic_store(&w->spare, WAL_SPARE_TAKEN);
		e = disk_unlink(w->o.disk, WAL_NEXT);
	}
	atomic_store(&w->filling, false);
	return e != ERR_OK ? e : disk_sync_dir(w->o.disk, WAL_DIR);
}

static enum err record_compaction(struct wal *w)
{
	uint64_t begins = atomic_load(&w->begins);
	enum err e = begins > w->written_begins ? wal_begins_write(&w->o, begins) : ERR_OK;

	if (e == ERR_OK)
		w->written_begins = begins;
	return e;
}

enum err wal_sweep(struct wal *w, bool may_recycle, bool *more)
{
	struct wal_gone *g;
	enum err e;

	if (w->sweeping == NULL)
		w->sweeping = atomic_exchange(&w->gone, NULL);
	g = w->sweeping;
	/* This comes before any file is removed: a missing segment that `begins` does not explain is damage. */
	e = record_compaction(w);
	if (e == ERR_OK && g != NULL && (e = dispose_of_gone(w, g, may_recycle)) == ERR_OK) {
		w->sweeping = g->next;
		disk_close(&g->file);
		atomic_fetch_sub(&w->disk_bytes, g->bytes);
		free(g);
	}
	*more = w->sweeping != NULL || atomic_load(&w->gone) != NULL;
	return e;
}
