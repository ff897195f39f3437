#ifndef WORKER_KV_TABLE_DELETED_RANGES_H
#define WORKER_KV_TABLE_DELETED_RANGES_H

#include <bsd/sys/tree.h>

#include "worker/kv/table/range.h"

/*
 * A sorted set of ranges whose rows count as deleted, although a table still has them (docs/decisions/0070). An entry that is being
 * applied has one (changes.h), and so has the state until it has removed those rows (removals.h).
 */
struct deleted_range {
	RB_ENTRY(deleted_range) node;
	enum kv_table table;
	struct range keys; /* both bounds are owned and not empty; it overlaps no other range of its set */
	uint64_t rows; /* that the table has in `keys`; at least 1 */
	uint8_t bounds[];
};

/* Zeroed memory is an empty set. */
struct deleted_ranges {
	RB_HEAD(deleted_range_tree, deleted_range) tree;
	uint64_t rows; /* of all ranges */
	size_t bytes; /* of memory */
};

void deleted_ranges_clear(struct deleted_ranges *set);
/* Copies the bounds. The new range must not overlap another one. */
struct deleted_range *deleted_ranges_add(
    struct deleted_ranges *set, enum kv_table table, struct range keys, uint64_t rows);
/* The table has lost this many rows of a range. If none is left, the range is freed. */
void deleted_ranges_shrink(struct deleted_ranges *set, struct deleted_range *d, uint64_t rows);

/* Each of these returns NULL if there is no such range. */
struct deleted_range *deleted_ranges_first(const struct deleted_ranges *set);
struct deleted_range *deleted_ranges_find(
    const struct deleted_ranges *set, enum kv_table table, struct bytes key);
/* Returns the first range that overlaps `keys`. */
struct deleted_range *deleted_ranges_find_in(
    const struct deleted_ranges *set, enum kv_table table, struct range keys);

/* Counts the deleted rows among `keys`. It asks `t` only about the ranges that reach beyond them. Errors are the table's. */
enum err deleted_ranges_count(const struct deleted_ranges *set, struct table *t, enum kv_table table,
    struct range keys, uint64_t *count);

/* Visits the first `most` rows of a range as deletions, until `visit` returns an error. They are read in pieces of bounded size, so
 * `visit` may use the table, and may remove the row that it is given. */
enum err deleted_range_walk(
    const struct deleted_range *d, struct table *t, uint64_t most, kv_change_visitor visit, void *arg);

#endif
