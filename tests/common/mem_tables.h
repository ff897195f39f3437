#ifndef TESTS_COMMON_MEM_TABLES_H
#define TESTS_COMMON_MEM_TABLES_H

#include "worker/kv/table/tables.h"

/*
 * States in memory for tests: mem_tables with the interface of kv/tables.h. They outlive the replica that uses them.
 * Adoptions are durable at once. For one thread at a time.
 */

/* Returns tables without a state. */
struct tables *mem_tables_new(void);
/* Accepts NULL. */
void mem_tables_free(struct tables *ts);

/* The state in use, a mem_table; creates an empty one if there is none. */
struct table *mem_tables_in_force(struct tables *ts);
/* The number of states that are not in use, including scratch tables. */
size_t mem_tables_beside(const struct tables *ts);
/* The newest of them; there must be one. */
struct table *mem_tables_last_beside(struct tables *ts);
/* Unless this is ERR_OK, creating a table fails with it. */
void mem_tables_set_error(struct tables *ts, enum err e);
/* The number of adoptions so far. */
size_t mem_tables_adopted(const struct tables *ts);
/* Simulates a crash of the machine. Tables that were not adopted are lost. The state in use loses commits as in
 * mem_table_crash(). */
void mem_tables_crash(struct tables *ts, size_t lose);

#endif
