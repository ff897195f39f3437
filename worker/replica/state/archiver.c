#include "worker/replica/state/archiver.h"

#include <stdlib.h>

#include "common/report/log.h"
#include "worker/kv/history/backfill.h"
#include "worker/kv/table/overlay.h"
#include "worker/replica/base/work.h"
#include "worker/replica/state/segment_files.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/window_dir.h"
#include "worker/replica/state/window_saver.h"
#include "worker/replica/state/write_behind.h"

#define RETRY_MS 5000 /* of log time, after a failed write */

struct archiver {
	struct work work;
	struct replica *replica;
	atomic_bool is_due;
	bool busy; /* on the loop: the work is on the image lane */
	/* The image lane has these while it is busy, and the state lane otherwise: */
	struct window_owner owner;
	struct segment_draft draft;
	bool is_backfill; /* the draft has revisions of other members, and goes in front of the window */
	struct buf removable;
	struct segment *written;
	bool is_named; /* `written` has its final name, which must become durable */
	enum err error;
	/* Used on the state lane only: */
	struct segment_files files;
	bool may_grow;
	uint64_t committed; /* the index of the last commit before the draft */
	bool is_outdated; /* the draft is of a state that has been replaced */
	bool has_failed; /* the last write */
	uint64_t retry_ms;
};

struct archiver *archiver_new(struct replica *r)
{
	struct archiver *a = xcalloc(1, sizeof(*a));

	a->replica = r;
	segment_files_init(&a->files, r->env.disk);
	return a;
}

void archiver_free(struct archiver *a)
{
	segment_files_close(&a->files);
	segment_free(a->written);
	segment_draft_clear(&a->draft);
	buf_free(&a->removable);
	free(a);
}

/* ---- on the image lane ---- */

static enum err run_archiving(struct replica *r, struct work *work)
{
	struct archiver *a = (struct archiver *)work;

	if (a->is_named)
		a->error = disk_sync_dir(r->env.disk, WINDOW_DIR);
	segment_files_remove(r->env.disk, buf_bytes(&a->removable));
	buf_free(&a->removable);
	/* A window that has never had a revision has no directory. */
	if (a->is_backfill)
		a->error = window_dir_make(r->env.disk);
	if (segment_draft_bytes(&a->draft).size > 0 && a->error == ERR_OK)
		a->error = segment_files_write(r->env.disk, &a->draft, a->owner, &a->written);
	segment_draft_clear(&a->draft);
	return ERR_OK;
}

/* ---- on the state lane ---- */

enum err archiver_load(struct archiver *a)
{
	return segment_files_load(&a->files, window_owner_of(a->replica), kv_window(a->replica->kv));
}

enum err archiver_clear(struct archiver *a)
{
	a->is_outdated = true;
	return segment_files_clear(&a->files, kv_window(a->replica->kv));
}

/* Errors are the table's. */
static enum err adopt_backfill_segment(struct archiver *a)
{
	struct kv *kv = a->replica->kv;
	bool can_adopt = false;
	enum err e;

	if (a->written != NULL && !a->is_outdated && (e = backfill_can_adopt(kv, &can_adopt)) != ERR_OK)
		return e;
	if (can_adopt && (a->error = segment_files_name(&a->files, a->written)) == ERR_OK)
		backfill_adopt(kv, a->written);
	else if (!can_adopt && a->written != NULL)
		segment_files_discard(&a->files, a->written);
	backfill_end_draft(kv);
	return ERR_OK;
}

/* With `may_grow`, nothing that follows this step needs the segment, so its name is left to the image lane. */
static void adopt_own_segment(struct archiver *a, bool may_grow)
{
	struct window *w = a->is_outdated ? NULL : kv_window(a->replica->kv);
	bool is_wanted = w != NULL && window_can_adopt(w, a->written), was_named = a->is_named;

	a->is_named = false;
	if (was_named && is_wanted && a->error == ERR_OK)
		window_adopt(w, a->written);
	else if (was_named)
		segment_files_take_back(&a->files, a->written);
	else if (is_wanted && may_grow)
		a->is_named = (a->error = segment_files_rename(&a->files, a->written)) == ERR_OK;
	else
		a->error = segment_files_adopt(&a->files, a->written, w);
}

static enum err adopt_written_segment(struct archiver *a, bool may_grow, uint64_t flushed)
{
	struct kv *kv = a->replica->kv;
	bool needs_flush = a->written != NULL && !a->is_named && (a->is_backfill || flushed < a->committed);
	enum err e;

	if (a->written == NULL && a->error == ERR_OK)
		return ERR_OK;
	/* After a crash, a segment must neither be ahead of the state, nor point to values that the state does not know. */
	if (needs_flush && (e = table_flush(overlay_table(kv_overlay(kv)))) != ERR_OK)
		return e;
	if (a->is_backfill && (e = adopt_backfill_segment(a)) != ERR_OK)
		return e;
	if (!a->is_backfill && a->written != NULL)
		adopt_own_segment(a, may_grow);
	if (a->is_named)
		return ERR_OK;
	if (a->error != ERR_OK && !a->has_failed)
		log_warnx("past revisions stay in memory, because their file cannot be written: %s",
		    err_text(a->error));
	a->has_failed = a->error != ERR_OK;
	a->retry_ms = a->has_failed ? kv_meta(kv)->time_ms + RETRY_MS : 0;
	a->written = NULL;
	a->error = ERR_OK;
	return ERR_OK;
}

enum err archiver_step(struct archiver *a, bool may_grow, uint64_t flushed)
{
	struct kv *kv = a->replica->kv;
	struct window *w = kv_window(kv);
	enum err e;

	if ((e = adopt_written_segment(a, may_grow, flushed)) != ERR_OK || a->is_named)
		return e;
	a->committed = write_behind_last_commit(a->replica);
	a->is_outdated = false;
	a->owner = window_owner_of(a->replica);
	a->may_grow = may_grow && kv_meta(kv)->time_ms >= a->retry_ms;
	a->is_backfill = !(a->may_grow && window_draft_segment(w, &a->draft)) && backfill_has_draft(kv);
	if (a->is_backfill)
		backfill_draft(kv, &a->draft);
	window_take_dropped(w, &a->removable);
	window_rest(w);
	/* An open file would keep its space after its removal. */
	segment_files_close(&a->files);
	atomic_store(&a->is_due, false);
	return ERR_OK;
}

enum err archiver_purge(struct archiver *a)
{
	return segment_files_purge(&a->files, a->owner, kv_window(a->replica->kv));
}

void archiver_look(struct archiver *a)
{
	struct kv *kv = a->replica->kv;

	if ((a->may_grow && window_wants_segment(kv_window(kv))) || backfill_has_draft(kv))
		atomic_store(&a->is_due, true);
}

/* ---- on the loop ---- */

static void finish_archiving(struct replica *r, struct work *work)
{
	struct archiver *a = (struct archiver *)work;

	a->busy = false;
	if (a->written != NULL && !a->is_named)
		space_written(r, a->written->file_bytes);
	if (a->written != NULL || a->is_backfill)
		atomic_store(&a->is_due, true);
}

static const struct work_kind archiving_kind = { run_archiving, finish_archiving, NULL, PART_NONE,
	"the history" };

void archiver_submit(struct archiver *a)
{
	a->busy = segment_draft_bytes(&a->draft).size > 0 || a->removable.size > 0 || a->is_named;
	if (a->busy)
		work_submit(a->replica->image_lane, &archiving_kind, &a->work);
}

bool archiver_is_busy(const struct archiver *a)
{
	return a->busy;
}

bool archiver_is_due(const struct archiver *a)
{
	return !a->busy && atomic_load(&a->is_due);
}
