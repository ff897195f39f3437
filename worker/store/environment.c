#include <db.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/report/log.h"
#include "worker/store/btree.h"
#include "worker/store/dir.h"
#include "worker/store/doublewrite.h"
#include "worker/store/files.h"
#include "worker/store/logs.h"
#include "worker/store/page_cache.h"
#include "worker/store/synced.h"
#include "worker/store/torn_pages.h"
#include "worker/store/value_dir.h"

#define LOG_BUFFER_BYTES (1024U * 1024)
/* Each cached page has a mutex. By default Berkeley DB creates them all at the start, which takes 7 % of the cache's size even
 * for an empty state. On demand, their number grows by half at a time, and version 5.3 can hang in the step that reaches
 * the limit. So a full cache must need less than two thirds of the limit. With this one it needs about half at most. */
#define MUTEXES_AT_START 1024U
#define CACHE_BYTES_A_MUTEX (PAGE_BYTES / 4)
#define MUTEXES_SPARE 16384U
#define CACHE_BYTES_MIN (1024U * 1024)
#define FILLING_CACHE_BYTES (16U * 1024 * 1024)
/* That takes 8 MiB, because Berkeley DB adds a quarter to a small cache, and the mutexes. */
#define SCRATCH_CACHE_BYTES (6U * 1024 * 1024)

static void on_feedback(DB_ENV *env, int what, int percent)
{
	const struct environment *s = env->app_private;

	if (what == DB_RECOVER)
		s->progress(s->progress_arg, (uint64_t)percent, 100);
}

static struct environment *new_environment(const char *home)
{
	struct environment *s = xcalloc(1, sizeof(*s));

	s->table.ops = &btree_ops;
	late_rows_init(&s->late);
	s->pages = -1;
	s->bad_page = NO_PAGE;
	s->home = home == NULL ? NULL : xstrdup(home);
	return s;
}

static enum err make_handle(struct environment *s, uint64_t cache)
{
	const uint64_t gib = 1024 * 1024 * 1024;
	int error = db_env_create(&s->env, 0);

	if (error != 0)
		return handles_fail(s, "create an environment", error);
	if (cache < CACHE_BYTES_MIN)
		cache = CACHE_BYTES_MIN;
	if ((error = handles_watch(s)) != 0 ||
	    (error = s->env->mutex_set_init(s->env, MUTEXES_AT_START)) != 0 ||
	    (error = s->env->mutex_set_max(
		 s->env, (uint32_t)(cache / CACHE_BYTES_A_MUTEX) + MUTEXES_SPARE)) != 0 ||
	    (error = s->env->set_cachesize(s->env, (uint32_t)(cache / gib), (uint32_t)(cache % gib), 1)) != 0)
		return handles_fail(s, "configure", error);
	if (s->progress != NULL)
		s->env->set_feedback(s->env, on_feedback);
	return ERR_OK;
}

static enum err open_plain(struct environment *s)
{
	int error = s->env->open(s->env, s->home, DB_CREATE | DB_PRIVATE | DB_THREAD | DB_INIT_MPOOL, 0600);

	return error == 0 ? ERR_OK : handles_fail(s, "open", error);
}

/* With DB_TXN_WRITE_NOSYNC a commit writes the log (but see handles_commit_flags()), and does not sync it.
 * table_flush() does that. */
static enum err open_with_log(struct environment *s, const struct environment_size *size)
{
	const uint32_t flags =
	    DB_CREATE | DB_PRIVATE | DB_THREAD | DB_RECOVER | DB_INIT_MPOOL | DB_INIT_TXN | DB_INIT_LOG;
	int error;

	if ((error = s->env->set_lg_max(s->env, size->log_file_bytes)) != 0 ||
	    (error = s->env->set_lg_bsize(s->env, LOG_BUFFER_BYTES)) != 0 ||
	    (error = s->env->set_mp_max_write(s->env, FILES_PAGES_A_STEP, 0)) != 0 ||
	    (error = s->env->set_flags(s->env, DB_TXN_WRITE_NOSYNC, 1)) != 0)
		return handles_fail(s, "configure", error);
	files_set_recovering(true);
	error = s->env->open(s->env, s->home, flags, 0600);
	files_set_recovering(false);
	return error == 0 ? ERR_OK : handles_fail(s, "recover", error);
}

/* The order is Berkeley DB's own, but that compares byte by byte. */
static int compare_keys(DB *db, const DBT *a, const DBT *b)
{
	(void)db;
	return bytes_compare(bytes_of(a->data, a->size), bytes_of(b->data, b->size));
}

/* Returns how much of `b` an inner page needs to tell it from the lower key `a`. Without this, it would keep whole keys. */
static size_t measure_separator(DB *db, const DBT *a, const DBT *b)
{
	const uint8_t *x = a->data, *y = b->data;
	size_t same = 0;

	(void)db;
	while (same < a->size && same < b->size && x[same] == y[same])
		same++;
	return same < b->size ? same + 1 : same;
}

/* `file` NULL: a temporary table. Only a new file is given DB_RECNUM. An existing one tells Berkeley DB itself whether
 * it has record numbers, and asking for them where there are none would fail like damage does. */
static enum err open_tables(struct environment *s, const char *file, uint32_t flags)
{
	uint32_t numbers = file != NULL && (flags & DB_CREATE) != 0 ? DB_RECNUM : 0;
	int error = db_create(&s->db, s->env, 0);

	if (error != 0)
		return handles_fail(s, "create a table", error);
	if ((error = s->db->set_flags(s->db, DB_CHKSUM | numbers)) != 0 ||
	    (error = s->db->set_bt_compare(s->db, compare_keys)) != 0 ||
	    (error = s->db->set_bt_prefix(s->db, measure_separator)) != 0 ||
	    (error = s->db->set_pagesize(s->db, PAGE_BYTES)) != 0)
		return handles_fail(s, "configure a table", error);
	error = s->db->open(s->db, NULL, file, NULL, DB_BTREE, flags | DB_THREAD, 0600);
	return error == 0 ? ERR_OK : handles_fail(s, "open its tables", error);
}

static enum err open_pages(struct environment *s)
{
	char *path = xasprintf("%s/" STATE_FILE, s->home);
	struct stat st;
	enum err e = ERR_OK;

	s->pages = open(path, O_RDONLY | O_CLOEXEC);
	if (s->pages != -1 && fstat(s->pages, &st) == 0) {
		page_file_add(&s->file, &st);
	} else {
		e = err_from_errno(errno);
		log_error("state: cannot open %s", path);
	}
	free(path);
	return e;
}

static enum err open_begun(struct environment *s, const struct environment_size *size)
{
	enum err e;

	if ((e = make_handle(s, size->cache_bytes)) != ERR_OK || (e = open_with_log(s, size)) != ERR_OK ||
	    (e = open_tables(s, STATE_FILE, DB_AUTO_COMMIT)) != ERR_OK || (e = open_pages(s)) != ERR_OK)
		return e;
	/* Not earlier: pages of zeros are normal during recovery. */
	s->file.is_recovered = true;
	s->has_log = true;
	return ERR_OK;
}

static enum err check_pages(struct environment *s)
{
	char *path = xasprintf("%s/" STATE_FILE, s->home);
	uint64_t least = synced_size(s->file.synced);
	enum err e = ERR_DAMAGED;
	struct stat st;

	if (stat(path, &st) == -1) {
		if (errno == EIO)
			e = dir_fail("examine", path);
		else
			log_errorx("the state is damaged file=%s reason=\"it is missing\"", path);
	} else if ((uint64_t)st.st_size < least) {
		log_errorx("the state is damaged file=%s offset=%lld reason=\"it ends here, and had %" PRIu64
			   " bytes\"",
		    path, (long long)st.st_size, least);
	} else {
		page_file_add(&s->file, &st);
		e = ERR_OK;
	}
	free(path);
	return e;
}

/* Finds damage that Berkeley DB would not notice. This must come before its recovery, which writes to these files. */
static enum err check_state_files(struct environment *s)
{
	enum err e;

	if ((e = synced_open(&s->file.synced, s->home)) != ERR_OK ||
	    (e = logs_check(s->home, synced_lsn(s->file.synced))) != ERR_OK)
		return e;
	return check_pages(s);
}

/* Berkeley DB reports any other unreadable page as damage, but this one as a failing disk. */
static enum err check_first_page(const struct environment *s)
{
	uint8_t page[PAGE_BYTES];

	return dir_read(s->home, STATE_FILE, 0, page, sizeof(page));
}

/* Pages may have been torn even if this run is to make no copies. */
static enum err protect_pages(struct environment *s, const struct environment_size *size)
{
	enum err e;

	if ((s->directory = files_open_home(s->home, &s->faults)) == NULL)
		return ERR_IO;
	if ((e = torn_pages_repair(s->directory, synced_epoch(s->file.synced))) != ERR_OK ||
	    (e = check_first_page(s)) != ERR_OK)
		return e;
	return doublewrite_open(&s->file.doublewrite, s->directory, s->file.synced, size->doublewrite_bytes);
}

/* Recovery records a checkpoint, and syncs the tables only if it has changed them. No copy may be older than a checkpoint. */
static enum err recover_state(struct environment *s, const struct environment_size *size)
{
	enum err e = open_begun(s, size);

	if (e == ERR_OK && s->file.doublewrite != NULL)
		e = doublewrite_sync(s->file.doublewrite);
	return e == ERR_OK ? btree_note_checkpoint(s) : e;
}

static enum err give(struct environment *s, enum err e, struct table **out)
{
	*out = NULL;
	if (e == ERR_OK)
		*out = &s->table;
	else
		environment_close(&s->table);
	return e;
}

enum err environment_open(struct table **out, const char *home, const struct environment_size *size)
{
	struct environment *s = new_environment(home);
	enum err e;

	s->faults.standing = FILES_IN_FORCE;
	s->progress = size->progress;
	s->progress_arg = size->progress_arg;
	if ((e = page_cache_drop(home)) == ERR_OK && (e = check_state_files(s)) == ERR_OK &&
	    (e = page_cache_unmark(home)) == ERR_OK && (e = protect_pages(s, size)) == ERR_OK) {
		handles_enter(&s->table);
		/* The value files need this sync too (value_dir_new()). */
		if ((e = recover_state(s, size)) == ERR_OK)
			e = dir_sync(home);
		if (e == ERR_OK)
			handles_forget_complaint(s);
	}
	return give(s, e, out);
}

enum err environment_make(struct table **out, const char *home)
{
	struct environment *s = new_environment(home);
	enum err e;

	handles_enter(&s->table);
	if ((e = make_handle(s, FILLING_CACHE_BYTES)) == ERR_OK && (e = open_plain(s)) == ERR_OK)
		e = open_tables(s, STATE_FILE, DB_CREATE);
	if (e == ERR_OK)
		e = open_pages(s);
	return give(s, e, out);
}

enum err environment_scratch(struct table **out, const char *dir)
{
	struct environment *s = new_environment(NULL);
	enum err e;
	int error;

	handles_enter(&s->table);
	if ((e = make_handle(s, SCRATCH_CACHE_BYTES)) == ERR_OK) {
		error = s->env->set_tmp_dir(s->env, dir);
		e = error == 0 ? open_plain(s) : handles_fail(s, "configure", error);
	}
	if (e == ERR_OK)
		e = open_tables(s, NULL, DB_CREATE);
	return give(s, e, out);
}

static int first_error(int earlier, int later)
{
	return earlier != 0 ? earlier : later;
}

/* Uncommitted changes are lost. */
static enum err close_handles(struct environment *s, uint32_t flags)
{
	int error = row_cursor_close(&s->cursor);

	if (s->txn != NULL)
		s->txn->abort(s->txn);
	if (s->db != NULL)
		error = first_error(error, s->db->close(s->db, flags));
	if (s->env != NULL)
		error = first_error(error, s->env->close(s->env, 0));
	s->file.is_recovered = false;
	if (s->pages != -1)
		close(s->pages);
	s->pages = -1;
	files_take_time(-1);
	s->db = NULL;
	s->env = NULL;
	s->txn = NULL;
	return error == 0 ? ERR_OK : handles_fail(s, "close", error);
}

/* Closing the handles writes and syncs all pages. synced_make() comes last, because state_dir_guess() takes a directory
 * with the file `synced` for a complete state. */
enum err environment_start(struct table *t, const struct environment_size *size)
{
	struct environment *s = handles_enter(t);
	enum err e;
	int error;

	if ((e = close_handles(s, 0)) != ERR_OK || (e = open_begun(s, size)) != ERR_OK)
		return e;
	if ((error = s->env->log_flush(s->env, NULL)) != 0)
		return handles_fail(s, "flush its log", error);
	if ((e = dir_sync(s->home)) != ERR_OK || (e = synced_make(s->home)) != ERR_OK ||
	    (e = synced_open(&s->file.synced, s->home)) != ERR_OK || (e = protect_pages(s, size)) != ERR_OK)
		return e;
	return btree_note_checkpoint(handles_enter(t));
}

bool environment_is_started(const struct table *t)
{
	return ((const struct environment *)t)->has_log;
}

void environment_take_value_files(struct table *t, struct value_files *files)
{
	struct environment *s = (struct environment *)t;

	s->value_files = files;
	s->faults.syncs = files->syncs;
}

void environment_use_reserve(struct table *t)
{
	struct environment *s = (struct environment *)t;

	s->faults.standing = FILES_IN_FORCE;
	if (s->value_files != NULL)
		value_dir_use_reserve(s->value_files);
}

void environment_discard(struct table *t)
{
	struct environment *s = (struct environment *)t;

	s->faults.standing = FILES_DISCARDED;
	/* After a panic, as from a commit without space, Berkeley DB would not free its cache. */
	if (s->env != NULL)
		s->env->set_flags(s->env, DB_NOPANIC, 1);
	/* An abort would read back what is no longer written. So the commit must have nothing to insert, which could fail. */
	late_rows_free(&s->late);
	(void)table_commit(t); /* nothing of it is kept */
}

const char *environment_home(const struct table *t)
{
	return ((const struct environment *)t)->home;
}

void environment_close(struct table *t)
{
	struct environment *s;

	if (t == NULL)
		return;
	s = handles_enter(t);
	/* This writes and syncs all pages, and so learns of every write that has failed. */
	if (close_handles(s, s->has_log ? 0 : DB_NOSYNC) == ERR_OK && s->has_log && s->faults.sync_error == 0)
		page_cache_mark(s->home);
	files_write_for(NULL, NULL);
	page_file_remove(&s->file);
	doublewrite_close(s->file.doublewrite);
	disk_posix_free(s->directory);
	synced_close(s->file.synced);
	value_dir_free(s->value_files);
	buf_free(&s->cursor.key);
	buf_free(&s->key);
	buf_free(&s->found);
	buf_free(&s->bulk);
	late_rows_free(&s->late);
	stretches_clear(&s->stretches);
	free(s->complaint);
	free(s->home);
	free(s);
}
