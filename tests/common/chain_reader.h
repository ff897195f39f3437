#ifndef TESTS_COMMON_CHAIN_READER_H
#define TESTS_COMMON_CHAIN_READER_H

#include "tests/common/chain_log.h"
#include "tests/common/mem_target.h"
#include "worker/backup/chain/restore_plan.h"

#define CHAIN_READER_TIME_MS UINT64_C(1800000000000)

/* A chain_log with a target in memory, and a playback that reads it through a handle that counts. It must not be moved. */
struct chain_reader {
	struct target handle;
	struct mem_files files;
	struct mem_files deleted; /* the names that have a delete marker */
	struct chain_log log;
	struct playback playback;
	struct buf remarks; /* of the playback, a line each */
	size_t reads, unannounced, names, ahead_most;
	struct mem_files announced;
	/* Unless it is NULL, it is called before each read, and before each list with its folder. An error is the result of that. */
	enum err (*on_request)(struct chain_reader *r, const char *name);
};

/* These suit cmocka. */
int chain_reader_setup(void **state);
int chain_reader_teardown(void **state);

/* Removes a file, or cuts it to this size. */
void chain_reader_remove(struct chain_reader *r, struct chain_file f);
void chain_reader_cut(struct chain_reader *r, struct chain_file f, size_t size);
/* Zeroes the counts and the remarks, and sets the playback's clock to the true time. */
void chain_reader_reset(struct chain_reader *r);
/* Resets, and restores. Returns the revision, or 0 after an error. */
uint64_t chain_reader_restore(struct chain_reader *r, struct backup_goal goal);

#endif
