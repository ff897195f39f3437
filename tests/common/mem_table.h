#ifndef TESTS_COMMON_MEM_TABLE_H
#define TESTS_COMMON_MEM_TABLE_H

#include "worker/kv/table/table.h"

/*
 * A table in memory, for tests with crashes. It can undo every commit until a flush or checkpoint has made it
 * durable. Only one thread at a time may use it, also for flushes and checkpoints. It fails only if a test wants
 * that.
 */

/* Returns an empty table. */
struct table *mem_table_new(void);
/* Accepts NULL. */
void mem_table_free(struct table *t);

/* How many commits a crash can lose: those since the last flush or checkpoint. */
size_t mem_table_volatile(const struct table *t);

/* Simulates a crash of the machine. Uncommitted changes are lost, and so are the last `lose` commits (at most
 * mem_table_volatile(), asserted). The rest is durable. The table can be used as if it had just been opened. */
void mem_table_crash(struct table *t, size_t lose);

/* Copies what is committed into an empty table, durably. */
void mem_table_copy(const struct table *from, struct table *to);

/* Drops uncommitted changes. */
void mem_table_take_back(struct table *t);

/* The next commit fails, and its changes are undone. Later commits succeed. */
void mem_table_fail_commit(struct table *t);
/* The same, but with ERR_DAMAGED. */
void mem_table_find_damage(struct table *t);

/* From now on it says that it has no record numbers, and this size. */
void mem_table_uncount(struct table *t, uint64_t bytes);

/* From now on it has these value files, which it borrows. NULL, as at first: it cannot have any. */
void mem_table_set_value_files(struct table *t, struct value_files *files);

/* From now on every put fails with ERR_IO. */
void mem_table_fail_puts(struct table *t);

/* The number of records in all tables. */
size_t mem_table_count(const struct table *t);

#endif
