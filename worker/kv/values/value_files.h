#ifndef WORKER_KV_VALUES_VALUE_FILES_H
#define WORKER_KV_VALUES_VALUE_FILES_H

#include "common/buf.h"
#include "common/err.h"

/*
 * The value files of one state, as the state machine sees them: numbered files that only grow (docs/decisions/0049).
 * values.h decides what they hold. store/ keeps them on a disk.
 *
 * One thread at a time uses them, but `remove` and `finish_syncs` may run on another. Errors are logged. After one, they can only be closed,
 * unless it is ERR_DAMAGED for a file that gets no more values.
 */

/* Some bytes of a value file. Numbers of files begin at 1. */
struct value_place {
	uint64_t file;
	uint32_t offset, size;
};

enum value_access {
	VALUE_WAIT, /* read from the cache, or else from the device */
	VALUE_IF_CACHED, /* ERR_BUSY instead of a wait; the device then begins to read */
	VALUE_FROM_DEVICE, /* past the cache; only what was synced */
};

/* Waits until some places are in the cache. It may outlive the value files that made it, but not their disk. */
struct value_fetch {
	/* For any thread. It reports no error: the read that follows meets the same. */
	void (*wait)(struct value_fetch *);
};

/* What a fetch keeps. */
struct value_load {
	enum value_access access; /* VALUE_WAIT or VALUE_FROM_DEVICE */
	struct buf bytes; /* of its places, one after the other, up to the first that cannot be read whole */
};

/* One file, for reading on any thread. It may outlive the value files that have lent it, but not their disk. */
struct value_loan;

struct value_loan_ops {
	/* Reads all of a place in that file, by VALUE_WAIT or VALUE_IF_CACHED. It reports no damage. */
	bool (*read)(struct value_loan *, struct value_place place, enum value_access access, uint8_t *to);
	void (*end)(struct value_loan *);
};

/* An implementation begins its own struct with this. */
struct value_files {
	const struct value_files_ops *ops;
	size_t value_bytes_least; /* a smaller value stays in its row */
	uint32_t file_bytes; /* a file of this size gets no more values, while the state is small */
	/* The table writes no commit while these wait (common/os/sync_queue.h). Others may add what a commit depends on. */
	struct sync_queue *syncs;
	bool defers_syncs; /* `sync` only queues them */
};

struct value_files_ops {
	/* Call it first, for the whole of each file that the last commit knows. Cuts what lies behind that. ERR_DAMAGED: the
	 * file is missing or too short. */
	enum err (*cut)(struct value_files *, struct value_place whole);
	/* Call it next. Removes all files but these, whose numbers rise. */
	enum err (*sweep)(struct value_files *, const uint64_t *kept, size_t count);
	/* Appends at the end of a file, which is `offset`. At offset 0 it makes the file. A change of files queues a sync. */
	enum err (*append)(struct value_files *, uint64_t file, uint32_t offset, struct bytes from);
	/* Makes everything durable that was appended. */
	enum err (*sync)(struct value_files *);
	/* Runs the queued syncs, or waits for the thread that does. */
	enum err (*finish_syncs)(struct value_files *);
	/* Reads all of a place. ERR_DAMAGED: the file does not have it, or the device cannot read it. */
	enum err (*read)(
	    struct value_files *, struct value_place place, enum value_access access, uint8_t *to);
	/* Opens a file again by its name, as the next start will. ERR_DAMAGED: it is missing, or another has taken its name. */
	enum err (*reopen)(struct value_files *, uint64_t file);
	/* Uses no file yet. The fetch borrows `load`, which may be NULL. The caller passes the result to free(). */
	struct value_fetch *(*plan_fetch)(
	    struct value_files *, const struct value_place *places, size_t count, struct value_load *load);
	/* Lends a file that is open, and else returns NULL. */
	struct value_loan *(*lend)(struct value_files *, uint64_t file);
	const struct value_loan_ops *loans; /* static */
	/* Would a loan see this place? The last appends may still wait in memory. */
	bool (*is_written)(struct value_files *, struct value_place place);
	/* Logs that a place is damaged, and returns ERR_DAMAGED. */
	enum err (*report)(struct value_files *, struct value_place place, const char *reason);
	/* Gives these value files a file of `from` as well, without a copy. That must be synced, and get nothing more through `from`.
	 * `sync` makes it durable. ERR_NOT_FOUND: `from` lacks it. */
	enum err (*link)(struct value_files *, struct value_files *from, uint64_t file);
	/* Appends to the *copy*, of which there is one at most. At offset 0 it begins again. It uses no reserved space, and a start
	 * removes it. An error of this or the next function does not harm the files. */
	enum err (*copy)(struct value_files *, uint32_t offset, struct bytes from);
	/* Syncs the copy. */
	enum err (*sync_copy)(struct value_files *);
	/* Durably gives the copy the place of a file that gets no more values, and is synced. With file 0 it removes the copy, if any. */
	enum err (*end_copy)(struct value_files *, uint64_t file);
	/* Nobody will read this file or append to it any more. */
	void (*forget)(struct value_files *, uint64_t file);
	/* Removes a file that was forgotten. */
	enum err (*remove)(struct value_files *, uint64_t file);
};

#endif
