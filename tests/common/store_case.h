#ifndef TESTS_COMMON_STORE_CASE_H
#define TESTS_COMMON_STORE_CASE_H

#include "worker/kv/table/tables.h"

/* A cmocka fixture: a store in a data directory of its own. */
#define STORE_CASE_CACHE_BYTES ((uint64_t)4 * 1024 * 1024)

extern char *store_dir;
extern struct tables *store_tables; /* while it is open */
/* What the last opening reported about its recovery. */
extern struct store_progress {
	unsigned times;
	uint64_t least, most, total;
} store_progress;

/* For this directory. */
struct tables *store_case_new(const char *data_dir);

/* Of the directory; for cmocka. */
int store_setup(void **state);
int store_teardown(void **state);

enum err store_try(struct table **out);
/* Opens the store, which must succeed. */
struct table *store_enter(void);
void store_leave(struct table *t);
/* From now on the store's own log has small files, so that many are begun in a short time. */
void store_make_small_log_files(void);

/* Returns the path of an open file. */
void store_path_of(int fd, char *out, size_t size);

#endif
