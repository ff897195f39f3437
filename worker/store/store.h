#ifndef WORKER_STORE_STORE_H
#define WORKER_STORE_STORE_H

#include "common/os/disk.h"
#include "worker/kv/table/tables.h"

/*
 * States on disk, each in a directory DATA/state.N. One Berkeley DB btree contains all tables; its keys begin with the
 * table's number. Larger values lie beside it (value_dir.h). A commit is one transaction. The link DATA/state names the state in force, so that one rename
 * replaces the state. There is neither locking nor MVCC: one thread reads and writes a table, and another may flush and
 * checkpoint it.
 *
 * Errors are logged here. Any error of the state in force ends the process, except ERR_NOT_FOUND. Commits are atomic.
 * A crash of the machine may lose those that were not flushed. So may a crash of the process, if they wait for queued syncs
 * (table_commit()). A state that is being built has no log until it is prepared, and is ignored after a crash until it is adopted.
 */

#define STORE_LOG_FILE_LEAST (4 * 1024 * 1024)

struct store_options {
	const char *data_dir; /* borrowed for store_new() */
	uint64_t cache_bytes; /* of the state in force; others use little */
	uint32_t log_file_bytes; /* of the store's own log: STORE_LOG_FILE_LEAST at least */
	uint32_t value_file_bytes; /* as file_bytes in struct value_files */
	bool has_atomic_pages; /* the disk tears no page, so none is copied (doublewrite.h) */
	/* The data directory. If a write to the state in force finds no space, it asks this disk to free some
	 * (disk_relieve). There is one disk for the whole process. NULL: states cannot have value files. */
	struct disk *disk;
	/* tables_open() calls it while it recovers the state in force. May be NULL. */
	void (*progress)(void *arg, uint64_t done, uint64_t total);
	void *progress_arg;
};

/* Does not open anything yet. */
struct tables *store_new(const struct store_options *o);
/* Call it when the process is about to end: a checkpoint in another thread then stops pausing. */
void store_hurry(void);
/* All its tables must be closed. Accepts NULL. */
void store_free(struct tables *ts);

#endif
