#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "worker/log/wal_files.h"
#include "worker/log/wal_segment.h"

#define AVERAGED_SYNCS 8

/* Only read, to be written to files. */
static uint8_t zeros[WAL_FILL_STEP];

struct wal_segment *wal_last_segment(struct wal *w)
{
	assert(w->segment_count > 0);
	return &w->segments[w->segment_count - 1];
}

enum err wal_sync(struct wal *w)
{
	struct wal_segment *s = wal_last_segment(w);
	enum err e;

	assert(w->synced <= s->end);
	if (w->synced == s->end)
		return ERR_OK;
	if ((e = disk_sync(s->file)) != ERR_OK)
		return e;
	w->bytes_a_sync = (w->bytes_a_sync * (AVERAGED_SYNCS - 1) + s->end - w->synced) / AVERAGED_SYNCS;
	w->synced = s->end;
	return ERR_OK;
}

bool wal_next_is_purged(const struct wal *w)
{
	assert(atomic_load(&w->filling));
	return w->next_was != 0 && w->next_was < atomic_load(&w->purged_below);
}

/* Takes the file that wal_fill() has prepared so far. If wal_fill() is writing to it at the moment, the file is left
 * for a later segment. The file keeps its name until wal_segment_publish(), so `filling` stays set until then:
 * wal_fill() would otherwise open the same file again. */
static void take_next(struct wal *w, struct wal_segment *s)
{
	if (atomic_exchange(&w->filling, true))
		return;
	if (wal_next_is_purged(w)) {
		atomic_store(&w->filling, false);
		return;
	}
	s->file = w->next;
	s->bytes = w->next_bytes;
	w->next = NULL;
	w->next_bytes = 0;
	s->head.recycled = w->next_was != 0;
	w->next_was = 0;
	atomic_store(&w->spare, WAL_SPARE_TAKEN);
	if (s->file == NULL)
		atomic_store(&w->filling, false);
}

static enum err make_fresh(struct wal *w, struct wal_segment *s)
{
	enum err e = disk_unlink(w->o.disk, WAL_FRESH); /* what a crash left */

	if (e != ERR_OK && e != ERR_NOT_FOUND)
		return e;
	return disk_open(w->o.disk, WAL_FRESH, DISK_CREATE, &s->file);
}

static enum err write_head(struct wal *w, struct wal_segment *s)
{
	uint8_t block[WAL_HEAD_BYTES];
	enum err e;

	s->seed = wal_put_head(block, &s->head);
	s->end = WAL_HEAD_BYTES;
	if ((e = disk_write(s->file, 0, bytes_of(block, sizeof(block)))) != ERR_OK)
		return e;
	if (s->bytes < WAL_HEAD_BYTES) {
		atomic_fetch_add(&w->disk_bytes, WAL_HEAD_BYTES - s->bytes);
		s->bytes = WAL_HEAD_BYTES;
	}
	return ERR_OK;
}

enum err wal_segment_begin(struct wal *w, const struct wal_head *head, bool prepared, const char **name)
{
	struct wal_segment s = { .head = *head };
	enum err e;

	s.head.recycled = false;
	if (prepared)
		take_next(w, &s);
	*name = s.file != NULL ? WAL_NEXT : WAL_FRESH;
	if (s.file == NULL && (e = make_fresh(w, &s)) != ERR_OK)
		return e;
	if ((e = write_head(w, &s)) != ERR_OK) {
		disk_close(&s.file);
		return e;
	}
	w->segments = xreallocarray(w->segments, w->segment_count + 1, sizeof(s));
	w->segments[w->segment_count++] = s;
	w->chain = s.seed;
	w->synced = s.end;
	w->limit = w->o.segment_bytes;
	w->clean = true;
	return ERR_OK;
}

enum err wal_segment_publish(struct wal *w, const char *name)
{
	struct wal_path path = wal_path_of(wal_last_segment(w)->head.number);
	enum err e;

	assert(w->synced == wal_last_segment(w)->end);
	e = disk_rename(w->o.disk, name, path.text);
	if (strcmp(name, WAL_NEXT) == 0)
		atomic_store(&w->filling, false);
	return e != ERR_OK ? e : disk_sync_dir(w->o.disk, WAL_DIR);
}

enum err wal_segment_change(struct wal *w, uint64_t need)
{
	struct wal_segment *s = wal_last_segment(w);
	struct wal_head head = {
		.number = s->head.number + 1,
		.cluster = w->o.cluster,
		.incarnation = w->o.incarnation,
		.before = { s->head.number, s->end, w->chain },
		.base = w->last,
		.base_time_ms = w->last_time_ms,
		.hard = w->hard,
	};
	const char *name;
	enum err e;

	/* Sync first: the new head says that the old segment is durable to its end. */
	if ((e = wal_sync(w)) != ERR_OK)
		return e;
	if ((e = wal_segment_begin(w, &head, true, &name)) != ERR_OK)
		return e;
	if (need > w->limit - WAL_HEAD_BYTES)
		w->limit = wal_round_up(WAL_HEAD_BYTES + need, WAL_BLOCK);
	if ((e = disk_sync(wal_last_segment(w)->file)) != ERR_OK)
		return e;
	/* The name must be durable before the first batch is written, or an acknowledged batch could be lost with the
	 * file. */
	return wal_segment_publish(w, name);
}

enum err wal_zero(struct wal *w, struct disk_file *f, uint64_t *bytes, uint64_t to)
{
	while (*bytes < to) {
		size_t step = to - *bytes < sizeof(zeros) ? (size_t)(to - *bytes) : sizeof(zeros);
		enum err e = disk_write(f, *bytes, bytes_of(zeros, step));

		if (e != ERR_OK)
			return e;
		*bytes += step;
		atomic_fetch_add(&w->disk_bytes, step);
	}
	return ERR_OK;
}
