#ifndef WORKER_STORE_HANDLES_H
#define WORKER_STORE_HANDLES_H

#include <db.h>

#include "worker/store/environment.h"
#include "worker/store/files.h"
#include "worker/store/late_rows.h"
#include "worker/store/page_file.h"
#include "worker/store/page_format.h"
#include "worker/store/row_cursor.h"
#include "worker/store/stretches.h"

/* The open Berkeley DB handles of one state, and the errors that Berkeley DB reports about it. environment.c opens and
 * closes them; btree.c reads and writes through them. */

#define NO_PAGE UINT64_MAX

struct environment {
	struct table table;
	DB_ENV *env;
	DB *db;
	DB_TXN *txn; /* of the uncommitted changes; NULL: there are none */
	struct row_cursor cursor; /* of that transaction */
	struct late_rows late; /* of TABLE_KEYS; they belong to that transaction too */
	struct buf key; /* table number and key */
	struct buf found; /* the last key that a scan has found */
	struct buf bulk; /* records that a scan has read ahead */
	struct stretches stretches; /* only without record numbers */
	char *home; /* NULL: none */
	struct value_files *value_files; /* likewise */
	enum err flushed; /* the result of log syncs during a checkpoint */
	uint32_t checkpoint_file; /* the log file that was written to when the checkpoint began */
	/* File and offset of the log when the last complete checkpoint began; 0: there was none. */
	_Atomic uint64_t checkpointed;
	bool has_log; /* false: commits do nothing */
	struct page_file file;
	struct disk *directory; /* `home`, for the doublewrite file; NULL: not open */
	int pages; /* a descriptor of the file of the tables; -1: none */
	void (*progress)(void *arg, uint64_t done, uint64_t total);
	void *progress_arg;
	struct files_faults faults;
	char *complaint; /* Berkeley DB's first error message; NULL: none */
	uint64_t bad_page; /* the page that this message names */
	int panic; /* the error for which Berkeley DB gave up; 0: none */
};

/* Every function that uses the handles calls this first, because it tells files.h for which state this thread writes.
 * Only the state in force may use the space that is reserved for a full disk. The others also write more slowly. */
struct environment *handles_enter(struct table *t);
/* Logs what cannot be done and, if the state is damaged, where. `error` is Berkeley DB's. */
enum err handles_fail(const struct environment *s, const char *doing, int error);

/* For DB_TXN->commit(). A commit stays in the log's buffer while the syncs that it depends on are queued. */
uint32_t handles_commit_flags(const struct environment *s);
/* Runs those syncs, and then writes and syncs the log. Returns 0 or Berkeley DB's error. */
int handles_flush_log(struct environment *s);

/* Lets new Berkeley DB handles report errors to `s`. Returns 0 or Berkeley DB's error. */
int handles_watch(struct environment *s);
/* Forgets the error messages so far, because they turned out to be harmless. */
void handles_forget_complaint(struct environment *s);

#endif
