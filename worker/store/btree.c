#include <assert.h>
#include <db.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/mem.h"
#include "worker/store/btree.h"
#include "worker/store/doublewrite.h"
#include "worker/store/files.h"
#include "worker/store/read_back.h"
#include "worker/store/synced.h"

/* All tables of a state are in one btree. Its keys are the table's number followed by the key. */

/* A scan reads this much at first, and twice as much each time after that, because most scans are short. */
#define BULK_BYTES_MIN (2 * PAGE_BYTES)
#define BULK_BYTES_MAX (256U * 1024)

/* btree_get() first reads into a buffer of this size. Most records fit, and a longer one is read a second time. */
#define GUESS_BYTES 1024U

/* A count may have to scan this many keys again at each end of its range. */
#define STRETCH_KEYS_MAX 256

static struct bytes make_key(struct environment *s, enum kv_table table, struct bytes key)
{
	buf_clear(&s->key);
	*buf_extend(&s->key, 1) = (uint8_t)table;
	buf_append(&s->key, key);
	return buf_bytes(&s->key);
}

/* Returns the free part of a buffer, with room for at least `least` bytes. */
static DBT dbt_behind(struct buf *b, size_t least)
{
	uint8_t *at = buf_reserve(b, least);
	size_t cap = b->cap - b->size;

	return (DBT){
		.data = at,
		.ulen = cap > UINT32_MAX ? UINT32_MAX : (uint32_t)cap,
		.flags = DB_DBT_USERMEM,
	};
}

static enum err btree_get(struct table *t, enum kv_table table, struct bytes key, struct buf *record)
{
	struct environment *s = handles_enter(t);
	struct bytes k = make_key(s, table, key);
	const struct late_row *late = table == TABLE_KEYS ? late_rows_from(&s->late, k) : NULL;
	DBT data = dbt_behind(record, GUESS_BYTES);
	int error;

	if (late != NULL && bytes_equal(late->key, k)) {
		buf_append(record, late->record);
		return ERR_OK;
	}
	error = row_cursor_open(&s->cursor, s->db, s->txn);
	if (error == 0 && (error = row_cursor_get(&s->cursor, k, &data)) == DB_BUFFER_SMALL) {
		data = dbt_behind(record, data.size);
		error = row_cursor_get(&s->cursor, k, &data);
	}
	if (error == DB_NOTFOUND)
		return ERR_NOT_FOUND;
	if (error != 0)
		return handles_fail(s, "read", error);
	record->size += data.size;
	return ERR_OK;
}

/* The first log record of a transaction must change nothing, because of a bug in Berkeley DB 5.3 (__db_apprec). A
 * checkpoint tells recovery to start at the first record of the open transaction. Recovery looks for transactions only
 * after that record, and undoes nothing if it finds none. An uncommitted change in that record would survive a crash. */
static int begin_txn(struct environment *s)
{
	int error;

	if ((error = row_cursor_close(&s->cursor)) != 0 ||
	    (error = s->env->txn_begin(s->env, NULL, &s->txn, 0)) != 0)
		return error;
	return s->env->log_printf(s->env, s->txn, "begin");
}

static int begin_change(struct environment *s)
{
	int error = s->txn == NULL && s->has_log ? begin_txn(s) : 0;

	stretches_clear(&s->stretches);
	return error != 0 ? error : row_cursor_open(&s->cursor, s->db, s->txn);
}

/* Those that are due, or all. */
static int insert_late_rows(struct environment *s, bool all)
{
	struct late_row *row;
	int error = 0;

	while (error == 0 && (row = late_rows_take(&s->late, all)) != NULL) {
		if ((error = begin_change(s)) == 0)
			error = row_cursor_put(&s->cursor, row->key, row->record);
		free(row);
	}
	return error;
}

/* A state without a log is filled table by table, so at the end of the tree. There Berkeley DB fills the pages by itself. */
static int put_row(struct environment *s, enum kv_table table, struct bytes key, struct bytes record)
{
	int error;

	if (table != TABLE_KEYS || !s->has_log)
		return row_cursor_put(&s->cursor, key, record);
	if ((error = insert_late_rows(s, !late_rows_rise_to(&s->late, key))) != 0)
		return error;
	return late_rows_offer(&s->late, key, record) ? 0 : row_cursor_put(&s->cursor, key, record);
}

static enum err btree_put(struct table *t, enum kv_table table, struct bytes key, struct bytes record)
{
	struct environment *s = handles_enter(t);
	int error = begin_change(s);

	if (error == 0)
		error = put_row(s, table, make_key(s, table, key), record);
	return error == 0 ? ERR_OK : handles_fail(s, "write", error);
}

static enum err btree_remove(struct table *t, enum kv_table table, struct bytes key)
{
	struct environment *s = handles_enter(t);
	int error = begin_change(s);

	if (error == 0 && (table != TABLE_KEYS || (error = insert_late_rows(s, true)) == 0))
		error = row_cursor_remove(&s->cursor, make_key(s, table, key));
	assert(error != DB_NOTFOUND);
	return error == 0 ? ERR_OK : handles_fail(s, "delete", error);
}

/* For a scan or a count that sees no key of the table below `from`. */
static int open_cursor(struct environment *s, enum kv_table table, struct bytes from, DBC **cursor)
{
	const struct bytes least = make_key(s, table, from);
	int error =
	    table == TABLE_KEYS && late_rows_from(&s->late, least) != NULL ? insert_late_rows(s, true) : 0;

	if (error == 0)
		error = row_cursor_close(&s->cursor);
	return error != 0 ? error : s->db->cursor(s->db, s->txn, cursor, 0);
}

/* Reads as many records as fit into the scan's buffer, which grows if a single one does not fit. Berkeley DB overwrites
 * the key that it was given with the one that it found, even when the record does not fit. So it gets a copy. */
static int read_ahead(struct environment *s, DBC *cursor, uint32_t where, uint32_t size, DBT *data)
{
	for (;; size *= 2) {
		DBT key = { .size = (uint32_t)s->key.size, .ulen = size, .flags = DB_DBT_USERMEM };
		int error;

		buf_clear(&s->found);
		buf_reserve_exactly(&s->found, size);
		buf_append(&s->found, buf_bytes(&s->key));
		key.data = s->found.data;
		*data = dbt_behind(&s->bulk, size);
		data->ulen = size;
		if ((error = cursor->get(cursor, &key, data, where | DB_MULTIPLE_KEY)) != DB_BUFFER_SMALL)
			return error;
	}
}

static bool visit_all(const DBT *data, enum kv_table table,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	uint8_t *key, *record;
	uint32_t key_size, record_size;
	void *at;

	DB_MULTIPLE_INIT(at, data);
	for (;;) {
		DB_MULTIPLE_KEY_NEXT(at, data, key, key_size, record, record_size);
		if (at == NULL)
			return true;
		if (key[0] != table ||
		    !visit(arg, bytes_of(key + 1, key_size - 1), bytes_of(record, record_size)))
			return false;
	}
}

/* `error` is that of the cursor's last move. It is no error to have moved past an end of the btree. */
static enum err close_cursor(struct environment *s, DBC *cursor, const char *doing, int error)
{
	int closing = cursor->close(cursor);

	if (error == 0 || error == DB_NOTFOUND)
		error = closing;
	return error == 0 ? ERR_OK : handles_fail(s, doing, error);
}

static enum err btree_scan(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct environment *s = handles_enter(t);
	DBT data;
	uint32_t where = DB_SET_RANGE, size = BULK_BYTES_MIN;
	DBC *cursor;
	int error;

	if ((error = open_cursor(s, table, from, &cursor)) != 0)
		return handles_fail(s, "begin a scan", error);
	make_key(s, table, from);
	while (
	    (error = read_ahead(s, cursor, where, size, &data)) == 0 && visit_all(&data, table, visit, arg)) {
		where = DB_NEXT;
		size = size < BULK_BYTES_MAX ? size * 2 : size;
	}
	if (s->bulk.cap > 4 * BULK_BYTES_MAX)
		buf_free(&s->bulk);
	return close_cursor(s, cursor, "scan", error);
}

/* Moves a cursor without reading the record. The cursor owns *key until it moves again. */
static int move_cursor(DBC *cursor, DBT *key, uint32_t where)
{
	DBT nothing = { .flags = DB_DBT_USERMEM | DB_DBT_PARTIAL };

	return cursor->get(cursor, key, &nothing, where);
}

/* Moves a cursor to the last key of the btree below s->key. DB_NOTFOUND: there is none. */
static int move_below(struct environment *s, DBC *cursor, DBT *key)
{
	int error;

	*key = (DBT){ .data = s->key.data, .size = (uint32_t)s->key.size };
	error = move_cursor(cursor, key, DB_SET_RANGE);
	if (error != 0 && error != DB_NOTFOUND)
		return error;
	return move_cursor(cursor, key, error == 0 ? DB_PREV : DB_LAST);
}

/* An empty upper bound is the end of the table, where the next one begins. */
static void make_upper_bound(struct environment *s, enum kv_table table, struct bytes bound)
{
	make_key(s, bound.size == 0 ? table + 1 : table, bound);
}

/* Berkeley DB cannot read in bulk backwards. */
static enum err btree_scan_back(struct table *t, enum kv_table table, struct bytes below,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct environment *s = handles_enter(t);
	DBT key, data = { 0 };
	DBC *cursor;
	int error;

	if ((error = open_cursor(s, table, bytes_text(""), &cursor)) != 0)
		return handles_fail(s, "begin a scan", error);
	make_upper_bound(s, table, below);
	if ((error = move_below(s, cursor, &key)) == 0)
		error = cursor->get(cursor, &key, &data, DB_CURRENT);
	while (error == 0 && *(uint8_t *)key.data == table &&
	       visit(arg, bytes_of((uint8_t *)key.data + 1, key.size - 1), bytes_of(data.data, data.size)))
		error = cursor->get(cursor, &key, &data, DB_PREV);
	return close_cursor(s, cursor, "scan", error);
}

/* Finds how many keys of the btree are below s->key. Record numbers begin at 1. */
static int count_below(struct environment *s, DBC *cursor, db_recno_t *count)
{
	DBT key, number = { .data = count, .ulen = sizeof(*count), .flags = DB_DBT_USERMEM };
	int error = move_below(s, cursor, &key);

	*count = 0;
	if (error == 0)
		return cursor->get(cursor, &key, &number, DB_GET_RECNO);
	return error == DB_NOTFOUND ? 0 : error;
}

static int count_by_numbers(struct environment *s, DBC *cursor, enum kv_table table, struct bytes from,
    struct bytes to, uint64_t *count)
{
	db_recno_t below_from, below_to;
	int error;

	make_key(s, table, from);
	if ((error = count_below(s, cursor, &below_from)) != 0)
		return error;
	make_upper_bound(s, table, to);
	if ((error = count_below(s, cursor, &below_to)) == 0)
		*count = below_to - below_from;
	return error;
}

/* Counts down from the cursor's key towards s->key: one new stretch, and the known ones that follow it. Leaves the cursor
 * at the first key that it has not counted. */
static int count_stretch(struct environment *s, DBC *cursor, DBT *key, uint64_t *count)
{
	struct bytes at = bytes_of(key->data, key->size), least = buf_bytes(&s->key);
	uint64_t scanned = 0, skipped = 0;
	int error;

	buf_clear(&s->found);
	buf_append(&s->found, at);
	while (scanned < STRETCH_KEYS_MAX && (skipped = stretches_skip(&s->stretches, &at, least)) == 0) {
		scanned++;
		++*count;
		if ((error = move_cursor(cursor, key, DB_PREV)) != 0)
			return error;
		at = bytes_of(key->data, key->size);
		if (bytes_compare(at, least) < 0)
			return 0;
	}
	if (scanned > 0)
		stretches_add(&s->stretches, buf_bytes(&s->found), bytes_of(key->data, key->size), scanned);
	if (skipped == 0)
		return 0;
	*count += skipped;
	*key = (DBT){ .data = (void *)(uintptr_t)at.data, .size = (uint32_t)at.size };
	return move_cursor(cursor, key, DB_SET);
}

static int count_by_scan(struct environment *s, DBC *cursor, enum kv_table table, struct bytes from,
    struct bytes to, uint64_t *count)
{
	DBT key;
	int error;

	make_upper_bound(s, table, to);
	error = move_below(s, cursor, &key);
	make_key(s, table, from);
	while (error == 0 && bytes_compare(bytes_of(key.data, key.size), buf_bytes(&s->key)) >= 0)
		error = count_stretch(s, cursor, &key, count);
	return error;
}

static bool has_record_numbers(DB *db)
{
	uint32_t flags;

	return db->get_flags(db, &flags) == 0 && (flags & DB_RECNUM) != 0;
}

static enum err btree_count(
    struct table *t, enum kv_table table, struct bytes from, struct bytes to, uint64_t *count)
{
	struct environment *s = handles_enter(t);
	DBC *cursor;
	int error;

	if ((error = open_cursor(s, table, from, &cursor)) != 0)
		return handles_fail(s, "begin a count", error);
	if (has_record_numbers(s->db))
		error = count_by_numbers(s, cursor, table, from, to, count);
	else
		error = count_by_scan(s, cursor, table, from, to, count);
	return close_cursor(s, cursor, "count", error);
}

static enum err btree_commit(struct table *t)
{
	struct environment *s = handles_enter(t);
	DB_TXN *txn = s->txn;
	int error = insert_late_rows(s, true);

	if (error == 0)
		error = row_cursor_close(&s->cursor);
	if (error == 0 && txn != NULL) {
		/* The handle is invalid after commit(), even if that fails. */
		s->txn = NULL;
		error = txn->commit(txn, handles_commit_flags(s));
	}
	return error == 0 ? ERR_OK : handles_fail(s, "commit", error);
}

/* Syncs the log and records how far it is synced (synced.h). */
static enum err flush_and_note(struct environment *s)
{
	DB_LOG_STAT *stat;
	struct synced_lsn place;
	int error;

	if ((error = handles_flush_log(s)) != 0 || (error = s->env->log_stat(s->env, &stat, 0)) != 0)
		return handles_fail(s, "flush its log", error);
	place = (struct synced_lsn){ stat->st_disk_file, stat->st_disk_offset };
	free(stat);
	return synced_raise(s->file.synced, place);
}

enum err btree_note_checkpoint(struct environment *s)
{
	enum err e = synced_measure(s->file.synced, s->pages);

	return e == ERR_OK ? flush_and_note(s) : e;
}

/* While pages that refer to the log are being written, this raises the synced position as well. The next pages then
 * need not wait for that (files.c). */
static enum err flush_log(struct environment *s)
{
	int error;

	files_write_out(s->pages);
	if (synced_was_needed(s->file.synced))
		return flush_and_note(s);
	error = handles_flush_log(s);
	return error == 0 ? ERR_OK : handles_fail(s, "flush its log", error);
}

/* A page that found no space must show now. Once the state is in force, that error would end the node. */
static enum err flush_aside(struct environment *s)
{
	enum err e = flush_log(s);

	if (e == ERR_OK && s->file.doublewrite != NULL)
		e = doublewrite_sync(s->file.doublewrite);
	return s->faults.full ? ERR_NO_SPACE : e;
}

static enum err btree_flush(struct table *t)
{
	struct environment *s = handles_enter(t);

	if (s->has_log && s->faults.standing == FILES_ASIDE)
		return flush_aside(s);
	return s->has_log ? flush_log(s) : ERR_OK;
}

/* Returns the number of the log file that is written to; 0: not known. */
static uint32_t log_file(struct environment *s)
{
	DB_LOG_STAT *stat;
	uint32_t number;

	if (s->env->log_stat(s->env, &stat, 0) != 0)
		return 0;
	number = stat->st_cur_file;
	free(stat);
	return number;
}

/* Called during a slow checkpoint, which must not delay syncs of the log. Otherwise a thread that needs room in the
 * cache would have to sync the log before it can evict a page. The log must not grow without limit either, so the
 * checkpoint stops pausing (false) when a whole log file has been written since it began. */
static bool flush_between(void *arg)
{
	struct environment *s = arg;

	if (s->flushed == ERR_OK)
		s->flushed = flush_log(s);
	return log_file(s) <= s->checkpoint_file + 1;
}

/* Writes the pages of a state that is being filled, so that little is left to write when it is adopted. */
static enum err sync_pages(struct environment *s)
{
	int error = s->home == NULL ? 0 : s->db->sync(s->db, 0);

	return error == 0 ? ERR_OK : handles_fail(s, "sync", error);
}

static enum err btree_checkpoint(struct table *t)
{
	struct environment *s = handles_enter(t);
	struct synced_lsn began;
	enum err e;
	int error;

	if (!s->has_log)
		return sync_pages(s);
	if ((e = flush_and_note(s)) != ERR_OK)
		return e;
	began = synced_lsn(s->file.synced);
	s->checkpoint_file = log_file(s);
	files_take_time(s->pages);
	files_between_steps(flush_between, s);
	/* Berkeley DB would skip it if the last changes were made while the previous checkpoint ran. */
	error = s->env->txn_checkpoint(s->env, 0, 0, DB_FORCE);
	files_take_time(-1);
	if (error != 0)
		return handles_fail(s, "checkpoint", error);
	if (s->flushed != ERR_OK)
		return s->flushed;
	/* The checkpoint's record must be on disk before older log files are removed: without it, the next start would
	 * need them. */
	if ((e = btree_note_checkpoint(s)) != ERR_OK)
		return e;
	s->checkpointed = (uint64_t)began.file << 32 | began.offset;
	error = s->env->log_archive(s->env, NULL, DB_ARCH_REMOVE);
	return error == 0 ? ERR_OK : handles_fail(s, "remove old log files", error);
}

static struct table_facts btree_facts(struct table *t)
{
	struct environment *s = handles_enter(t);
	struct stat st;

	return (struct table_facts){
		.counted = has_record_numbers(s->db),
		.bytes = fstat(s->pages, &st) == 0 ? (uint64_t)st.st_size : 0,
	};
}

static struct value_files *btree_value_files(struct table *t)
{
	return ((struct environment *)t)->value_files;
}

const struct table_ops btree_ops = {
	.get = btree_get,
	.put = btree_put,
	.remove = btree_remove,
	.scan = btree_scan,
	.scan_back = btree_scan_back,
	.count = btree_count,
	.commit = btree_commit,
	.flush = btree_flush,
	.checkpoint = btree_checkpoint,
	.facts = btree_facts,
	.read_back = read_back_pages,
	.plan_read_back = read_back_plan,
	.value_files = btree_value_files,
};
