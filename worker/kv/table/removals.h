#ifndef WORKER_KV_TABLE_REMOVALS_H
#define WORKER_KV_TABLE_REMOVALS_H

#include "worker/kv/table/range.h"

/*
 * A table in front of another one, which removes the rows of a large delete in steps (docs/decisions/0070). Until then the rows
 * are *pending*: the table below has them, and no get, scan or count of this one finds them.
 *
 * table_commit() removes all pending rows first. So they are only in memory, and no crash or other version meets them.
 */
struct removals;

/* Borrows the table. Nobody else may add keys to it, or remove any. */
struct removals *removals_new(struct table *below);
/* Pending rows come back, like after any change that is not committed. */
void removals_free(struct removals *r);
/* The table without its pending rows; borrowed. */
struct table *removals_table(struct removals *r);

/* Deletes all keys of a range. It must begin with a key, end right after one, and have exactly `rows` of them. If the pending ranges
 * take much memory, the rows are removed at once. Errors are the table's, as below. */
enum err removals_add(struct removals *r, enum kv_table table, struct range keys, uint64_t rows);
/* The same for keys in rising order, all of which exist. Others may lie between them. */
enum err removals_add_keys(struct removals *r, enum kv_table table, const struct bytes *keys, size_t count);

/* Returns the number of pending rows. */
uint64_t removals_pending(const struct removals *r);
/* For those who read the table below: must they take this key for absent? */
bool removals_hide(const struct removals *r, enum kv_table table, struct bytes key);
/* Removes up to this many pending rows from the table below. */
enum err removals_step(struct removals *r, uint64_t rows);

#endif
