#include "worker/kv/table/deleted_ranges.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/threshold.h"
#include "common/soft_assert.h"
#include "common/wire.h"

#define PIECE_BYTES threshold((size_t)256 * 1024, 64)

/* Ranges do not overlap, so their ends are in the same order as their beginnings. */
static int compare_deleted_ranges(const struct deleted_range *a, const struct deleted_range *b)
{
	if (a->table != b->table)
		return a->table < b->table ? -1 : 1;
	return bytes_compare(a->keys.to, b->keys.to);
}

RB_GENERATE_INTERNAL(
    deleted_range_tree, deleted_range, node, compare_deleted_ranges, __attribute__((unused)) static)

/* --- the set --- */

/* The end of a single key's range begins with that key, so the two bounds can share their memory. */
static size_t size_of_bounds(struct range keys)
{
	return keys.to.size + (bytes_begins(keys.to, keys.from) ? 0 : keys.from.size);
}

struct deleted_range *deleted_ranges_add(
    struct deleted_ranges *set, enum kv_table table, struct range keys, uint64_t rows)
{
	size_t size = size_of_bounds(keys);
	struct deleted_range *d = xmalloc(sizeof(*d) + size);
	uint8_t *from = d->bounds + (size > keys.to.size ? keys.to.size : 0);

	assert(keys.from.size > 0 && keys.to.size > 0 && rows > 0);
	assert(deleted_ranges_find_in(set, table, keys) == NULL);
	*d = (struct deleted_range){ .table = table, .rows = rows };
	memcpy(d->bounds, keys.to.data, keys.to.size);
	memcpy(from, keys.from.data, keys.from.size);
	d->keys = (struct range){ bytes_of(from, keys.from.size), bytes_of(d->bounds, keys.to.size) };
	RB_INSERT(deleted_range_tree, &set->tree, d);
	set->rows += rows;
	set->bytes += sizeof(*d) + size;
	return d;
}

void deleted_ranges_shrink(struct deleted_ranges *set, struct deleted_range *d, uint64_t rows)
{
	assert(rows <= d->rows);
	set->rows -= rows;
	d->rows -= rows;
	if (d->rows > 0)
		return;
	set->bytes -= sizeof(*d) + size_of_bounds(d->keys);
	RB_REMOVE(deleted_range_tree, &set->tree, d);
	free(d);
	soft_assert((set->rows == 0) == (set->bytes == 0));
}

void deleted_ranges_clear(struct deleted_ranges *set)
{
	while (set->rows > 0) {
		struct deleted_range *d = deleted_ranges_first(set);

		deleted_ranges_shrink(set, d, d->rows);
	}
}

struct deleted_range *deleted_ranges_first(const struct deleted_ranges *set)
{
	struct deleted_range_tree tree = set->tree; /* the library takes no constant tree */

	return RB_MIN(deleted_range_tree, &tree);
}

static struct deleted_range *next_of_same_table(struct deleted_range *d)
{
	struct deleted_range *next = RB_NEXT(deleted_range_tree, NULL, d);

	return next != NULL && next->table == d->table ? next : NULL;
}

/* Returns the first range of the table that ends after the key. */
static struct deleted_range *seek_deleted_range(
    const struct deleted_ranges *set, enum kv_table table, struct bytes key)
{
	struct deleted_range sought = { .table = table, .keys.to = key };
	struct deleted_range_tree tree = set->tree;
	struct deleted_range *d = RB_NFIND(deleted_range_tree, &tree, &sought);

	if (d == NULL || d->table != table)
		return NULL;
	return bytes_equal(d->keys.to, key) ? next_of_same_table(d) : d;
}

struct deleted_range *deleted_ranges_find(
    const struct deleted_ranges *set, enum kv_table table, struct bytes key)
{
	struct deleted_range *d = set->rows == 0 ? NULL : seek_deleted_range(set, table, key);

	return d != NULL && bytes_compare(d->keys.from, key) <= 0 ? d : NULL;
}

struct deleted_range *deleted_ranges_find_in(
    const struct deleted_ranges *set, enum kv_table table, struct range keys)
{
	struct deleted_range *d = set->rows == 0 ? NULL : seek_deleted_range(set, table, keys.from);

	return d != NULL && range_ends_after(keys, d->keys.from) ? d : NULL;
}

enum err deleted_ranges_count(const struct deleted_ranges *set, struct table *t, enum kv_table table,
    struct range keys, uint64_t *count)
{
	struct deleted_range *d = deleted_ranges_find_in(set, table, keys);
	struct range common;
	enum err e = ERR_OK;

	*count = 0;
	for (; e == ERR_OK && d != NULL && range_intersect(d->keys, keys, &common);
	    d = next_of_same_table(d)) {
		uint64_t rows = d->rows;

		if (!bytes_equal(common.from, d->keys.from) || !bytes_equal(common.to, d->keys.to))
			e = table_count(t, table, common.from, common.to, &rows);
		*count += rows;
	}
	return e;
}

/* --- the rows of a range --- */

struct row_piece {
	struct buf rows; /* key and row, each as wire bytes */
	uint64_t wanted; /* by this piece and all later ones */
};

static bool on_deleted_row(void *arg, struct bytes key, struct bytes row)
{
	struct row_piece *p = arg;

	wire_put_bytes(&p->rows, key);
	wire_put_bytes(&p->rows, row);
	return --p->wanted > 0 && p->rows.size < PIECE_BYTES;
}

/* Leaves the last key that it has visited in *last. */
static enum err visit_row_piece(
    const struct deleted_range *d, struct bytes rows, kv_change_visitor visit, void *arg, struct bytes *last)
{
	struct reader r = reader_of(rows);
	enum err e = ERR_OK;

	while (e == ERR_OK && r.left > 0) {
		struct kv_change c = { .table = d->table, .key = wire_get_bytes(&r) };

		c.old_record = wire_get_bytes(&r);
		*last = c.key;
		/* A table that lacks a counted row is damaged. The next row then belongs to somebody else. */
		e = range_ends_after(d->keys, c.key) ? visit(arg, &c) : ERR_DAMAGED;
	}
	return rows.size == 0 ? ERR_DAMAGED : e;
}

enum err deleted_range_walk(
    const struct deleted_range *d, struct table *t, uint64_t most, kv_change_visitor visit, void *arg)
{
	struct row_piece piece = { .wanted = MIN(most, d->rows) };
	struct range rest = d->keys;
	struct buf room = { 0 };
	enum err e = ERR_OK;

	while (e == ERR_OK && piece.wanted > 0) {
		struct bytes last = { NULL, 0 };

		buf_clear(&piece.rows);
		e = table_scan(t, d->table, rest.from, on_deleted_row, &piece);
		if (e == ERR_OK)
			e = visit_row_piece(d, buf_bytes(&piece.rows), visit, arg, &last);
		rest = range_after(d->keys, last, false, &room);
	}
	buf_free(&piece.rows);
	buf_free(&room);
	return e;
}
