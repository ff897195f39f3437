#include "worker/replica/state/window_saver.h"

#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/report/log.h"
#include "worker/kv/table/overlay.h"
#include "worker/kv/values/value_files.h"
#include "worker/replica/state/window_files.h"

#define FILES_LEAST 8 /* a full window has at least this many files */
#define PAUSE_MS 60000

struct window_saver {
	struct window_files *files;
	uint64_t paused_until_ms; /* no files are kept before this log time; 0: they are kept */
	/* When the last pause ended; on an idle cluster that is ahead of the state's time. */
	uint64_t resumed_ms;
};

static void on_window_read(void *arg, uint64_t done, uint64_t total)
{
	struct replica *r = arg;

	if (r->env.progress != NULL)
		r->env.progress(r->env.arg, "reading the history", done, total);
}

static struct sync_queue *find_commit_queue(void *arg)
{
	const struct replica *r = arg;
	const struct value_files *files = table_value_files(overlay_table(kv_overlay(r->kv)));

	return files != NULL ? files->syncs : NULL;
}

void window_saver_init(struct replica *r)
{
	uint64_t file_bytes = MIN(WINDOW_FILE_BYTES_MAX, r->o.window_memory / FILES_LEAST);

	r->window_saver = xcalloc(1, sizeof(*r->window_saver));
	r->window_saver->files = window_files_new(
	    &(struct window_files_options){ r->env.disk, file_bytes, on_window_read, find_commit_queue, r });
}

void window_saver_fini(struct replica *r)
{
	window_files_free(r->window_saver->files);
	free(r->window_saver);
}

struct window_owner window_owner_of(const struct replica *r)
{
	return (struct window_owner){ r->identity.cluster, r->identity.incarnation };
}

enum err window_saver_load(struct replica *r)
{
	return window_files_load(r->window_saver->files, window_owner_of(r), kv_window(r->kv));
}

enum err window_saver_clear(struct replica *r)
{
	return window_files_clear(r->window_saver->files, kv_window(r->kv));
}

bool window_saver_is_paused(const struct replica *r)
{
	return r->window_saver->paused_until_ms != 0;
}

bool window_saver_is_behind(const struct replica *r)
{
	return !window_saver_is_paused(r) && window_files_are_behind(r->window_saver->files);
}

enum err window_saver_pause(struct replica *r, uint64_t now_ms, const char *why)
{
	bool was_paused = window_saver_is_paused(r);

	r->window_saver->paused_until_ms = now_ms + PAUSE_MS;
	if (was_paused)
		return ERR_OK;
	log_warnx(
	    "the window is kept in memory only, so a restart will lose the history of past revisions: %s",
	    why);
	return window_saver_clear(r);
}

static enum err pause_after_error(struct replica *r, enum err e)
{
	uint64_t now_ms = MAX(kv_meta(r->kv)->time_ms, r->window_saver->resumed_ms);

	return e == ERR_OK ? ERR_OK : window_saver_pause(r, now_ms, err_text(e));
}

enum err window_saver_append(struct replica *r)
{
	if (window_saver_is_paused(r))
		return ERR_OK;
	return pause_after_error(
	    r, window_files_save(r->window_saver->files, window_owner_of(r), kv_window(r->kv)));
}

/* A commit is not synced, but it may reach the device at any time. */
static enum err save_for_commit(struct replica *r, enum err (*sync)(struct window_files *f))
{
	enum err e = window_saver_append(r);

	if (e == ERR_OK)
		e = pause_after_error(r, sync(r->window_saver->files));
	return e == ERR_OK && window_saver_is_behind(r) ? ERR_NO_RESOURCES : e;
}

enum err window_saver_sync(struct replica *r)
{
	return save_for_commit(r, window_files_sync);
}

enum err window_saver_queue_syncs(struct replica *r)
{
	return save_for_commit(r, window_files_queue_syncs);
}

enum err window_saver_purge(struct replica *r)
{
	return window_files_purge(r->window_saver->files, window_owner_of(r), kv_window(r->kv));
}

enum err window_saver_resume(struct replica *r, uint64_t now_ms, uint64_t spare_bytes)
{
	enum err e;

	if (!window_saver_is_paused(r) || now_ms < r->window_saver->paused_until_ms ||
	    window_extent(kv_window(r->kv)).bytes > spare_bytes)
		return ERR_OK;
	r->window_saver->paused_until_ms = 0;
	r->window_saver->resumed_ms = now_ms;
	if ((e = window_saver_sync(r)) == ERR_OK && !window_saver_is_paused(r))
		log_info("the history is kept on disk again after revision=%" PRIu64, kv_floor(r->kv));
	return e == ERR_NO_RESOURCES && window_saver_is_behind(r) ? ERR_OK : e;
}
