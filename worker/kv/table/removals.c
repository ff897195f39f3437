#include "worker/kv/table/removals.h"

#include <stdlib.h>
#include <sys/param.h>

#include "common/soft_assert.h"
#include "worker/kv/table/deleted_ranges.h"

/* Enough for the scattered keys of the largest lease. */
#define PENDING_BYTES_MAX ((size_t)16 * 1024 * 1024)
/* To read over this many rows costs a scan about as much as to begin again behind them. */
#define PASSED_ROWS_MAX 32

struct removals {
	struct table table;
	struct table *below;
	struct deleted_ranges pending;
};

static struct removals *removals_of(struct table *t)
{
	return (struct removals *)t;
}

/* --- removing --- */

static enum err remove_pending_row(void *arg, const struct kv_change *c)
{
	return table_remove(arg, c->table, c->key);
}

/* May free the range. */
static enum err remove_first_rows(struct removals *r, struct deleted_range *d, uint64_t rows)
{
	enum err e = deleted_range_walk(d, r->below, rows, remove_pending_row, r->below);

	if (e == ERR_OK)
		deleted_ranges_shrink(&r->pending, d, rows);
	return e;
}

enum err removals_step(struct removals *r, uint64_t rows)
{
	enum err e = ERR_OK;

	while (e == ERR_OK && rows > 0 && r->pending.rows > 0) {
		struct deleted_range *d = deleted_ranges_first(&r->pending);
		uint64_t taken = MIN(rows, d->rows);

		e = remove_first_rows(r, d, taken);
		rows -= taken;
	}
	return e;
}

uint64_t removals_pending(const struct removals *r)
{
	return r->pending.rows;
}

bool removals_hide(const struct removals *r, enum kv_table table, struct bytes key)
{
	return deleted_ranges_find(&r->pending, table, key) != NULL;
}

/* --- adding --- */

/* `rows` are those of the table below, and no pending range overlaps the keys. */
static enum err add_pending_range(struct removals *r, enum kv_table table, struct range keys, uint64_t rows)
{
	struct deleted_range *d;

	if (rows == 0)
		return ERR_OK;
	d = deleted_ranges_add(&r->pending, table, keys, rows);
	return r->pending.bytes > PENDING_BYTES_MAX ? remove_first_rows(r, d, rows) : ERR_OK;
}

enum err removals_add(struct removals *r, enum kv_table table, struct range keys, uint64_t rows)
{
	/* The first and the last key are not pending, so an older range that overlaps lies wholly between them. */
	for (struct deleted_range *d; (d = deleted_ranges_find_in(&r->pending, table, keys)) != NULL;) {
		rows += d->rows;
		deleted_ranges_shrink(&r->pending, d, d->rows);
	}
	return add_pending_range(r, table, keys, rows);
}

enum err removals_add_keys(struct removals *r, enum kv_table table, const struct bytes *keys, size_t count)
{
	struct buf room = { 0 };
	struct range all = { keys[0], range_of(SCOPE_KEY, keys[count - 1], keys[0], &room).to };
	uint64_t rows = 0;
	enum err e = table_count(&r->table, table, all.from, all.to, &rows);

	/* Neighbours share a range. That saves memory, and a scan jumps over them. */
	if (e == ERR_OK && rows == count)
		e = removals_add(r, table, all, rows);
	for (size_t i = 0; e == ERR_OK && rows != count && i < count; i++)
		e = removals_add(r, table, range_of(SCOPE_KEY, keys[i], keys[i], &room), 1);
	buf_free(&room);
	return e;
}

/* Takes a key out of its pending range, which leaves up to two ranges. A row of that key stays, for the caller to overwrite. */
static enum err split_pending_range(struct removals *r, struct deleted_range *d, struct bytes key)
{
	struct buf from = { 0 }, to = { 0 }, room = { 0 };
	enum kv_table table = d->table;
	struct range parts[2];
	enum err e = ERR_OK;

	buf_append(&from, d->keys.from);
	buf_append(&to, d->keys.to);
	deleted_ranges_shrink(&r->pending, d, d->rows);
	parts[0] = (struct range){ buf_bytes(&from), key };
	parts[1] = (struct range){ range_of(SCOPE_KEY, key, key, &room).to, buf_bytes(&to) };
	for (size_t i = 0; e == ERR_OK && i < 2; i++) {
		uint64_t rows = 0;

		e = table_count(r->below, table, parts[i].from, parts[i].to, &rows);
		if (e == ERR_OK)
			e = add_pending_range(r, table, parts[i], rows);
	}
	buf_free(&from);
	buf_free(&to);
	buf_free(&room);
	return e;
}

/* --- as a table --- */

static enum err get_remaining(struct table *t, enum kv_table table, struct bytes key, struct buf *record)
{
	struct removals *r = removals_of(t);

	return removals_hide(r, table, key) ? ERR_NOT_FOUND : table_get(r->below, table, key, record);
}

static enum err put_remaining(struct table *t, enum kv_table table, struct bytes key, struct bytes record)
{
	struct removals *r = removals_of(t);
	struct deleted_range *d = deleted_ranges_find(&r->pending, table, key);
	enum err e = d == NULL ? ERR_OK : split_pending_range(r, d, key);

	return e != ERR_OK ? e : table_put(r->below, table, key, record);
}

static enum err remove_remaining(struct table *t, enum kv_table table, struct bytes key)
{
	soft_assert(!removals_hide(removals_of(t), table, key));
	return table_remove(removals_of(t)->below, table, key);
}

struct remaining_scan {
	const struct removals *removals;
	enum kv_table table;
	bool (*visit)(void *arg, struct bytes key, struct bytes record);
	void *arg;
	const struct deleted_range
	    *skipped; /* the scan below has stopped in this range; NULL: it has ended */
};

static bool on_remaining_row(void *arg, struct bytes key, struct bytes record)
{
	struct remaining_scan *s = arg;
	const struct deleted_range *d = deleted_ranges_find(&s->removals->pending, s->table, key);

	if (d == NULL)
		return s->visit(s->arg, key, record);
	if (d->rows > PASSED_ROWS_MAX)
		s->skipped = d;
	return s->skipped == NULL;
}

static enum err scan_around_pending(struct remaining_scan *s, struct bytes start, bool reverse)
{
	for (;;) {
		enum err e = (reverse ? table_scan_back : table_scan)(
		    s->removals->below, s->table, start, on_remaining_row, s);

		if (e != ERR_OK || s->skipped == NULL)
			return e;
		start = reverse ? s->skipped->keys.from : s->skipped->keys.to;
		s->skipped = NULL;
	}
}

static enum err scan_remaining(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct remaining_scan s = { removals_of(t), table, visit, arg, NULL };

	if (s.removals->pending.rows == 0)
		return table_scan(s.removals->below, table, from, visit, arg);
	return scan_around_pending(&s, from, false);
}

static enum err scan_remaining_back(struct table *t, enum kv_table table, struct bytes below,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct remaining_scan s = { removals_of(t), table, visit, arg, NULL };

	return scan_around_pending(&s, below, true);
}

static enum err count_remaining(
    struct table *t, enum kv_table table, struct bytes from, struct bytes to, uint64_t *count)
{
	struct removals *r = removals_of(t);
	uint64_t pending = 0;
	enum err e = table_count(r->below, table, from, to, count);

	if (e == ERR_OK)
		e = deleted_ranges_count(&r->pending, r->below, table, (struct range){ from, to }, &pending);
	*count -= pending;
	return e;
}

static enum err commit_remaining(struct table *t)
{
	enum err e = removals_step(removals_of(t), UINT64_MAX);

	return e != ERR_OK ? e : table_commit(removals_of(t)->below);
}

static enum err flush_remaining(struct table *t)
{
	return table_flush(removals_of(t)->below);
}

static enum err checkpoint_remaining(struct table *t)
{
	return table_checkpoint(removals_of(t)->below);
}

static struct table_facts facts_of_remaining(struct table *t)
{
	return table_facts(removals_of(t)->below);
}

static struct value_files *value_files_of_remaining(struct table *t)
{
	return table_value_files(removals_of(t)->below);
}

static const struct table_ops removals_ops = {
	.get = get_remaining,
	.put = put_remaining,
	.remove = remove_remaining,
	.scan = scan_remaining,
	.scan_back = scan_remaining_back,
	.count = count_remaining,
	.commit = commit_remaining,
	.flush = flush_remaining,
	.checkpoint = checkpoint_remaining,
	.facts = facts_of_remaining,
	.value_files = value_files_of_remaining,
};

struct removals *removals_new(struct table *below)
{
	struct removals *r = xcalloc(1, sizeof(*r));

	r->table.ops = &removals_ops;
	r->below = below;
	return r;
}

void removals_free(struct removals *r)
{
	deleted_ranges_clear(&r->pending);
	free(r);
}

struct table *removals_table(struct removals *r)
{
	return &r->table;
}
