#ifndef TESTS_SIM_STATE_DIRS_H
#define TESTS_SIM_STATE_DIRS_H

#include "common/os/disk.h"
#include "tests/sim/plan.h"
#include "worker/kv/values/value_files.h"

/* The directories of numbered states on a simulated disk. They hold only value files, because the tables are in memory. */

struct state_path {
	char text[64];
};

struct state_path state_dirs_path(uint64_t state);
struct state_path state_dirs_file_path(uint64_t state, uint64_t file);

/* These three are durable when they succeed. Errors are the disk's. */
enum err state_dirs_make(struct disk *d, uint64_t state);
enum err state_dirs_remove(struct disk *d, uint64_t state);
/* Removes all directories but this one's. */
enum err state_dirs_sweep(struct disk *d, uint64_t kept);

/* Counts the files of a state, and the directories of states. */
size_t state_dirs_count_files(struct disk *d, uint64_t state);
size_t state_dirs_count(struct disk *d);

/* Free them with value_dir_free(). */
struct value_files *state_dirs_files(struct disk *d, uint64_t state, const struct layout *l);

#endif
