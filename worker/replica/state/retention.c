#include "worker/replica/state/retention.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/kv/history/backfill.h"
#include "worker/kv/history/floor.h"
#include "worker/kv/history/window.h"
#include "worker/kv/table/overlay.h"
#include "worker/replica/state/archiver.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/window_saver.h"
#include "worker/replica/state/write_behind.h"
#include "worker/replica/state/queue.h"
#include "worker/replica/state/state.h"

/* Metrics are public, and the exact growth of the window would tell the length of an author's name. */
#define SHOWN_BYTES_STEP UINT64_C(4096)
#define AGE_DEFAULT_MS ((int64_t)24 * 60 * 60 * 1000)
#define MEMORY_DEFAULT_BYTES (256 * 1024 * 1024)
#define TRIM_MS 1000

struct trim_work {
	struct work work;
	uint64_t index, idle_ms; /* this entry was the last one applied, for this long */
	bool has_room; /* the disk has space for the files */
	uint64_t spare_bytes; /* of that space */
	uint64_t disk_bytes; /* space_for_window() */
	bool steps_archiver; /* it is not busy */
	uint64_t flushed; /* maintenance_flushed() */
	uint64_t purges; /* up to this revision; 0: nothing. Only if it steps the archiver */
	enum err purge_error; /* a result */
	uint64_t purged_base; /* likewise */
	uint64_t archive_bytes; /* a result */
	bool has_aged; /* a result: the state has a new floor to commit */
	bool is_empty; /* a result: the window has nothing left to trim */
};

struct spare_work {
	struct work work;
	uint64_t revision;
};

struct retention {
	struct trim_work trim;
	bool busy; /* the trim is on the lane */
	uint64_t wanted_purge; /* for the next trim that can; 0: none */
	struct instant trim_at;
	uint64_t index; /* the applied index that the loop saw last */
	struct instant index_since;
	struct archiver *archiver;
	uint64_t spared; /* state_spare() */
	uint64_t lane_spared; /* the same, as far as the state lane has come */
	/* Used on the state lane only. The last trim's time, which goes on while no entries come: */
	uint64_t trimmed_ms;
	/* Used on the state lane only. A look at the archive would put a page out of its cache, so the result is kept: */
	uint64_t shown_floor,
	    floor_until_ms; /* the log time of the revision after that floor; 0: not known */
};

/* ---- on the state lane ---- */

/* The floor was the present until the revision after it was made. */
static uint64_t find_floor_until_ms(struct replica *r, uint64_t floor)
{
	struct retention *t = r->retention;

	if (t->shown_floor != floor || t->floor_until_ms == 0)
		t->floor_until_ms = window_time_ms(kv_window(r->kv), floor + 1);
	t->shown_floor = floor;
	return t->floor_until_ms;
}

void retention_show(struct replica *r)
{
	const uint64_t now_ms = MAX(kv_meta(r->kv)->time_ms, r->retention->trimmed_ms);
	const struct window *w = kv_window(r->kv);
	struct window_extent extent = window_extent(w);
	uint64_t floor = kv_floor(r->kv);
	uint64_t since_ms = floor < extent.newest ? find_floor_until_ms(r, floor) : now_ms;

	archiver_look(r->retention->archiver);
	metric_set(r->metrics->window_bytes, roundup(extent.bytes, SHOWN_BYTES_STEP));
	metric_set(r->metrics->window_changes, extent.changes);
	metric_set(r->metrics->window_floor, floor);
	if (since_ms != 0)
		metric_set(r->metrics->window_floor_age_seconds,
		    now_ms > since_ms ? (now_ms - since_ms) * 1000000 : 0);
}

enum err retention_restart(struct replica *r)
{
	enum err e;

	window_set_limit(kv_window(r->kv), r->o.window_memory);
	kv_spare(r->kv, r->retention->lane_spared);
	r->retention->trimmed_ms = 0;
	retention_show(r);
	return (e = archiver_clear(r->retention->archiver)) != ERR_OK ? e : window_saver_clear(r);
}

uint64_t retention_oldest_ms(const struct replica *r, uint64_t now_ms)
{
	uint64_t age_ms = (uint64_t)span_to_ms(r->o.window_age);
	uint64_t step_ms = (uint64_t)MAX(span_to_ms(r->o.window_step), 1);

	return now_ms > age_ms ? (now_ms - age_ms) / step_ms * step_ms : 0;
}

/* The collector counts the retired value files too, but a state may have none. */
static void limit_archive(struct window *w, uint64_t disk_bytes)
{
	while (window_extent(w).archive_bytes > disk_bytes)
		window_drop_below(w, window_extent(w).first_segment_last + 1);
}

/* An earlier version would never remove the segments. And on little disk space, an archive would hold less than the memory does. */
bool retention_may_archive(const struct replica *r, uint64_t disk_bytes)
{
	return kv_meta(r->kv)->level >= FEATURE_LEVEL_BROWSING && !window_saver_is_paused(r) &&
	       disk_bytes / 2 >= r->o.window_memory;
}

/* The new floor must be durable first, or a start could read the blanks of its revision as values. A backfill may have gathered
 * compacted revisions too. */
static enum err drop_compacted_revisions(struct replica *r, uint64_t compacted)
{
	enum err e;

	if ((e = write_behind_commit(r)) != ERR_OK ||
	    (e = table_flush(overlay_table(kv_overlay(r->kv)))) != ERR_OK)
		return e;
	window_purge(kv_window(r->kv), compacted);
	backfill_cancel(r->kv);
	return ERR_OK;
}

/* The archive comes first, because it must have the revisions that have left the memory. */
static enum err purge_window_files(struct replica *r)
{
	enum err e = archiver_purge(r->retention->archiver);

	return e != ERR_OK ? e : window_saver_purge(r);
}

/* No later revision will push the last one out of an idle cluster's files, nor the expired ones that share a file with it. */
static bool has_idle_remains(const struct replica *r)
{
	const struct window *w = kv_window(r->kv);
	const struct window_extent extent = window_extent(w);

	return window_floor(w) == extent.newest && extent.base < extent.newest && !window_begins_blanked(w);
}

static enum err run_trim(struct replica *r, struct work *work)
{
	struct trim_work *w = (struct trim_work *)work;
	const struct kv_meta *meta = kv_meta(r->kv);
	/* Log time comes with entries. While there are none, this node's clock continues it. */
	uint64_t now_ms = meta->time_ms + (meta->applied_index == w->index ? w->idle_ms : 0);
	uint64_t purges = w->purges;
	enum err e = w->has_room ? window_saver_resume(r, now_ms, w->spare_bytes)
				 : window_saver_pause(r, now_ms, "disk space is short");

	if (e != ERR_OK ||
	    (e = floor_drop_older(r->kv, retention_oldest_ms(r, now_ms), &w->has_aged)) != ERR_OK)
		return e;
	if (w->has_aged)
		write_behind_note_own(r, 0);
	limit_archive(kv_window(r->kv), w->disk_bytes);
	if (w->steps_archiver && has_idle_remains(r))
		purges = meta->revision;
	if (purges != 0 && (e = drop_compacted_revisions(r, purges)) != ERR_OK)
		return e;
	if (w->steps_archiver &&
	    (e = archiver_step(r->retention->archiver, purges == 0 && retention_may_archive(r, w->disk_bytes),
		 w->flushed)) != ERR_OK)
		return e;
	w->archive_bytes = window_extent(kv_window(r->kv)).archive_bytes;
	w->is_empty = w->steps_archiver && window_floor(kv_window(r->kv)) == meta->revision;
	r->retention->trimmed_ms = now_ms;
	retention_show(r);
	if ((e = window_saver_append(r)) != ERR_OK || purges == 0)
		return e;
	if (w->purges != 0) {
		w->purged_base = window_extent(kv_window(r->kv)).base;
		w->purge_error = purge_window_files(r);
	} else if ((e = purge_window_files(r)) != ERR_OK) {
		log_info("expired revisions stay in the history files for now: %s", err_text(e));
	}
	return ERR_OK;
}

static enum err run_spare(struct replica *r, struct work *work)
{
	r->retention->lane_spared = ((struct spare_work *)work)->revision;
	kv_spare(r->kv, r->retention->lane_spared);
	return ERR_OK;
}

/* ---- on the loop ---- */

void retention_init(struct replica *r)
{
	struct retention *t = r->retention = xcalloc(1, sizeof(*t));

	if (r->o.window_age.ns == 0)
		r->o.window_age = span_ms(AGE_DEFAULT_MS);
	if (r->o.window_memory == 0)
		r->o.window_memory = MEMORY_DEFAULT_BYTES;
	window_saver_init(r);
	t->archiver = archiver_new(r);
	t->trim_at = INSTANT_NEVER;
	t->trim.has_room = true;
}

void retention_fini(struct replica *r)
{
	window_saver_fini(r);
	archiver_free(r->retention->archiver);
	free(r->retention);
}

enum err retention_open(struct replica *r)
{
	struct window *w = kv_window(r->kv);
	bool has_aged;
	enum err e;

	/* The files may come from a corrupt state: the quarantined one, or the one that the image has replaced. */
	if (r->meta.level < FEATURE_LEVEL_REVISIONS || r->quarantined != NULL || kv_is_image(r->kv))
		return retention_restart(r);
	window_set_limit(w, r->o.window_memory);
	if ((e = window_saver_load(r)) != ERR_OK || (e = archiver_load(r->retention->archiver)) != ERR_OK ||
	    (e = floor_restore(r->kv)) != ERR_OK)
		return e;
	if ((e = floor_drop_older(r->kv, retention_oldest_ms(r, r->meta.time_ms), &has_aged)) != ERR_OK ||
	    (e = window_saver_sync(r)) != ERR_OK)
		return e;
	if (has_aged)
		write_behind_note_own(r, 0);
	retention_show(r);
	log_info("opened the history floor=%" PRIu64 " revision=%" PRIu64, kv_floor(r->kv), r->meta.revision);
	return ERR_OK;
}

static void want_trim(struct replica *r)
{
	r->retention->trim_at = instant_least(r->retention->trim_at, instant_add(r->now, span_ms(TRIM_MS)));
}

static void take_trim(struct replica *r, struct work *work)
{
	const struct trim_work *w = (struct trim_work *)work;

	r->retention->busy = false;
	if (w->steps_archiver)
		archiver_submit(r->retention->archiver);
	if (w->has_aged)
		maintenance_applied(r, false);
	/* A crash would bring the aged revisions back. While writes come, those have a commit soon enough. */
	if (w->has_aged && (w->is_empty || w->idle_ms >= (uint64_t)span_to_ms(r->o.write_behind)))
		write_behind_hurry(r);
	if (!w->is_empty)
		want_trim(r);
}

static const struct work_kind trim_kind = { run_trim, take_trim, NULL, PART_STATE, "the history" };

void state_spare(struct replica *r, uint64_t revision)
{
	static const struct work_kind kind = { run_spare, NULL, work_free, PART_STATE, "the history" };
	struct spare_work *w;

	if (revision == r->retention->spared)
		return;
	w = xcalloc(1, sizeof(*w));
	r->retention->spared = w->revision = revision;
	/* As background work, the next compaction could overtake it. */
	state_queue_submit(r, STATE_SMALL_READ, &kind, &w->work);
	want_trim(r);
}

void retention_ask_purge(struct replica *r, uint64_t compacted)
{
	r->retention->wanted_purge = compacted;
}

bool retention_is_purged(const struct replica *r, enum err *error, uint64_t *base)
{
	const struct retention *t = r->retention;

	if (t->wanted_purge != 0 || (t->busy && t->trim.purges != 0))
		return false;
	*error = t->trim.purge_error;
	*base = t->trim.purged_base;
	return true;
}

static bool can_purge_window(const struct retention *t)
{
	return t->wanted_purge != 0 && !archiver_is_busy(t->archiver);
}

void retention_turn(struct replica *r)
{
	struct retention *t = r->retention;
	bool has_room = space_has_plenty(r);

	if (r->meta.level < FEATURE_LEVEL_REVISIONS)
		return;
	if (t->index != r->meta.applied_index) {
		t->index = r->meta.applied_index;
		t->index_since = r->now;
		want_trim(r);
	}
	if (t->busy || (has_room == t->trim.has_room && !instant_passed(t->trim_at, r->now) &&
			   !archiver_is_due(t->archiver) && !can_purge_window(t)))
		return;
	t->trim.index = t->index;
	t->trim.idle_ms = (uint64_t)span_to_ms(instant_between(t->index_since, r->now));
	t->trim.has_room = has_room;
	t->trim.spare_bytes = has_room ? space_of(r)->seen.free - 2 * space_of(r)->marks.full : 0;
	t->trim.disk_bytes = space_for_window(r, t->trim.archive_bytes);
	t->trim.steps_archiver = !archiver_is_busy(t->archiver);
	t->trim.flushed = maintenance_flushed(r);
	t->trim.purges = can_purge_window(t) ? t->wanted_purge : 0;
	if (t->trim.purges != 0)
		t->wanted_purge = 0;
	t->trim_at = INSTANT_NEVER;
	t->busy = true;
	state_queue_submit(r, STATE_BACKGROUND, &trim_kind, &t->trim.work);
}

struct instant retention_deadline(const struct replica *r)
{
	return r->retention->busy || r->meta.level < FEATURE_LEVEL_REVISIONS ? INSTANT_NEVER
									     : r->retention->trim_at;
}
