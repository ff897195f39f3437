#ifndef TESTS_COMMON_KV_APART_H
#define TESTS_COMMON_KV_APART_H

#include "tests/common/fake_disk.h"
#include "tests/common/kv_drive.h"
#include "worker/kv/values/collector.h"
#include "worker/kv/values/values.h"

/* A kv_drive on a table in memory, with value files in the directory "state" of a fake disk. Errors fail the test unless they are returned. */
struct apart {
	struct drive d;
	struct fake_disk *disk;
	struct value_files *files;
	size_t value_bytes_least;
	uint32_t file_bytes;
	struct buf removable; /* from the collector */
	struct collector_progress progress; /* of its last step */
};

/* A collector that is not short of anything. */
#define APART_ROOMY                                                                                          \
	((struct collector_limits){ .bytes = 4096, .retired_bytes = UINT64_MAX, .room = UINT64_MAX })

/* Begins an empty state at feature level 0. It takes value files when it is raised. */
void apart_begin(struct apart *a, size_t value_bytes_least, uint32_t file_bytes);
/* The same at the level of value files. */
void apart_start(struct apart *a, size_t value_bytes_least, uint32_t file_bytes);
void apart_stop(struct apart *a);
/* Opens the state as a new process does. It loses uncommitted changes and the window. After an error there is no kv. */
enum err apart_reopen(struct apart *a);

/* Returns the value of this size that belongs to a seed. Valid until the next call. */
struct bytes apart_value(uint64_t seed, size_t size);
/* Puts such a value, and commits. Returns the revision. */
uint64_t apart_put(struct drive *d, const char *key, uint64_t seed, size_t size);
/* Applies one step, and commits. */
const struct kv_result *apart_write(struct drive *d, struct kv_step step);
/* Reads with one step into d->out and d->result. Returns the error of kv_read(), or else that of the result. */
enum err apart_read(struct drive *d, struct kv_step step);
/* The key must have this value at a revision; 0: now. */
void apart_expect(struct drive *d, const char *key, uint64_t revision, struct bytes value);
/* Returns the stub that the state has for a key, without its head. */
struct stub apart_stub(struct apart *a, const char *key);

/* Returns the path of a value file. Valid until the next call. */
const char *apart_path(uint64_t file);
bool apart_has_file(struct apart *a, uint64_t file);
const struct ledger *apart_ledger(const struct apart *a);

/* Lets the collector take one step. */
enum err apart_step(struct apart *a, struct collector_limits limits);
/* Flushes the table, and removes the files that the collector has handed out. */
enum err apart_remove(struct apart *a);
/* Does both, with commits, until nothing is left to do. Returns the bytes that were moved. */
uint64_t apart_collect(struct apart *a, struct collector_limits limits);
/* Runs a whole scrub. */
enum err apart_scrub(struct apart *a);
/* Commits. Then files, ledger, stubs and the state hash must agree, and the disk must have no other value file. */
void apart_check(struct apart *a);

#endif
