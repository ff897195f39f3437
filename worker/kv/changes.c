#include <assert.h>
#include <stdlib.h>

#include "common/soft_assert.h"
#include "common/threshold.h"
#include "worker/kv/changes.h"

/* After a large operation, a buffer above this size is freed instead of kept. */
#define KEEP_BYTES_MAX ((size_t)8 * 1024 * 1024)
/* The deletion of a range lists its keys only while the list has no more bytes than this. */
#define LISTED_BYTES_MAX threshold((size_t)1024 * 1024, 64)

struct kv_changes *kv_changes_new(void)
{
	struct kv_changes *c = xcalloc(1, sizeof(*c));

	c->listed_max = KV_LISTED_DEFAULT;
	c->is_fed = true;
	return c;
}

void kv_changes_set_listed_max(struct kv_changes *c, size_t changes)
{
	c->listed_max = changes;
}

void kv_changes_set_fed(struct kv_changes *c, bool is_fed)
{
	c->is_fed = is_fed;
}

static void forget_ranges(struct kv_changes *c)
{
	deleted_ranges_clear(&c->deleted);
	buf_free(&c->ranges);
	buf_free(&c->tombstones);
	buf_free(&c->growing.first);
	buf_free(&c->growing.last);
	blob_unref(c->revision);
	c->revision = NULL;
	c->totals = (struct range_totals){ 0 };
}

void kv_changes_free(struct kv_changes *c)
{
	if (c == NULL)
		return;
	forget_ranges(c);
	buf_free(&c->bytes);
	buf_free(&c->byline);
	free(c->items);
	free(c);
}

void kv_changes_clear(struct kv_changes *c)
{
	assert(c->growing.rows == 0);
	if (c->deleted.rows > 0)
		forget_ranges(c);
	if (c->bytes.cap > KEEP_BYTES_MAX)
		buf_free(&c->bytes);
	if (c->cap * sizeof(*c->items) > KEEP_BYTES_MAX) {
		free(c->items);
		c->items = NULL;
		c->cap = 0;
	}
	buf_clear(&c->bytes);
	buf_clear(&c->byline);
	c->count = 0;
	memset(c->highest, 0, sizeof(c->highest));
	RB_INIT(&c->latest);
	c->makes_revision = c->deletes_key = false;
}

bool kv_changes_touch(const struct kv_changes *c, enum kv_table table)
{
	return c->highest[table] != 0;
}

size_t kv_changes_count(const struct kv_changes *c)
{
	return c->count;
}

uint64_t kv_changes_total(const struct kv_changes *c)
{
	return c->count + c->deleted.rows;
}

uint64_t kv_changes_replaced_bytes(const struct kv_changes *c)
{
	uint64_t bytes = c->totals.key_bytes + c->totals.row_bytes;

	for (size_t i = 0; i < c->count; i++)
		bytes += (uint64_t)c->items[i].key_size + c->items[i].old_size;
	return bytes;
}

bool kv_changes_are_large(const struct kv_changes *c)
{
	return c->deleted.rows > 0 || c->count > c->listed_max;
}

static struct bytes borrow(const struct kv_changes *c, size_t at, size_t size)
{
	return size == 0 ? (struct bytes){ NULL, 0 } : bytes_of(c->bytes.data + at, size);
}

struct kv_change kv_changes_at(const struct kv_changes *c, size_t i)
{
	const struct change *item = &c->items[i];

	assert(i < c->count);
	return (struct kv_change){
		.table = item->table,
		.key = borrow(c, item->key_at, item->key_size),
		.old_record = borrow(c, item->old_at, item->old_size),
		.new_record = borrow(c, item->new_at, item->new_size),
		.superseded = item->superseded,
	};
}

/* A key that is sought in the tree. */
struct sought_change {
	struct change change; /* without `bytes` */
	struct bytes key;
};

static struct bytes key_of_change(const struct change *item)
{
	if (item->bytes == NULL)
		return ((const struct sought_change *)item)->key;
	return bytes_of(item->bytes->data + item->key_at, item->key_size);
}

static int compare_changes(const struct change *a, const struct change *b)
{
	if (a->table != b->table)
		return a->table < b->table ? -1 : 1;
	return bytes_compare(key_of_change(a), key_of_change(b));
}

RB_GENERATE_INTERNAL(latest_changes, change, node, compare_changes, __attribute__((unused)) static)

/* The deletion of a range, the end of a lease and a sorted batch go through each table in order, and so need no search. */
static bool is_beyond_changes(const struct kv_changes *c, enum kv_table table, struct bytes key)
{
	uint32_t highest = c->highest[table];

	return highest == 0 || bytes_compare(key, key_of_change(&c->items[highest - 1])) > 0;
}

/* Returns the latest change of the first key at or above `key`, which may be of a later table; or NULL. */
static struct change *seek_change(const struct kv_changes *c, enum kv_table table, struct bytes key)
{
	struct sought_change sought = { .change.table = table, .key = key };
	struct latest_changes tree = c->latest; /* the library takes no constant tree */

	return RB_NFIND(latest_changes, &tree, &sought.change);
}

static struct change *find_change(const struct kv_changes *c, enum kv_table table, struct bytes key)
{
	struct change *item = is_beyond_changes(c, table, key) ? NULL : seek_change(c, table, key);

	return item != NULL && item->table == table && bytes_equal(key_of_change(item), key) ? item : NULL;
}

/* A listed change of a key within a deleted range has come after that range. */
void changes_correct_record(
    const struct kv_changes *c, enum kv_table table, struct bytes key, struct bytes *record)
{
	const struct change *item = find_change(c, table, key);

	if (item != NULL)
		*record = borrow(c, item->new_at, item->new_size);
	else if (deleted_ranges_find(&c->deleted, table, key) != NULL)
		*record = (struct bytes){ NULL, 0 };
}

/* Returns the latest change of the last key before the end of a range, which may be of an earlier table; or NULL. */
static struct change *last_change_of(const struct kv_changes *c, enum kv_table table, struct range range)
{
	struct change *beyond = seek_change(c, range.to.size > 0 ? table : table + 1, range.to);
	struct latest_changes tree = c->latest;

	return beyond == NULL ? RB_MAX(latest_changes, &tree) : RB_PREV(latest_changes, &tree, beyond);
}

bool changes_find_in(
    const struct kv_changes *c, enum kv_table table, struct range range, bool reverse, struct bytes *key)
{
	const struct change *item =
	    reverse ? last_change_of(c, table, range) : seek_change(c, table, range.from);

	if (item == NULL || item->table != table)
		return false;
	*key = key_of_change(item);
	return range_has(range, *key);
}

bool changes_make_revision(const struct kv_changes *c)
{
	return c->makes_revision;
}

enum err changes_correct_count(
    const struct kv_changes *c, struct table *t, enum kv_table table, struct range range, uint64_t *count)
{
	int64_t growth = 0;
	uint64_t deleted;
	enum err e = deleted_ranges_count(&c->deleted, t, table, range, &deleted);

	for (size_t i = 0; i < c->count; i++) {
		struct kv_change change = kv_changes_at(c, i);

		if (change.table == table && range_has(range, change.key))
			growth += (change.new_record.size > 0) - (change.old_record.size > 0);
	}
	*count += (uint64_t)growth - deleted;
	return e;
}

/* The tree points into the items, so it is made again when they move. That is costly, so they grow in large steps. */
static void make_room_for_change(struct kv_changes *c)
{
	if (c->count < c->cap)
		return;
	c->cap = c->cap == 0 ? 16 : c->cap * 4;
	c->items = xreallocarray(c->items, c->cap, sizeof(*c->items));
	RB_INIT(&c->latest);
	for (size_t i = 0; i < c->count; i++)
		if (!c->items[i].superseded)
			RB_INSERT(latest_changes, &c->latest, &c->items[i]);
}

/* The limits of an operation keep it far below 4 GiB. */
static uint32_t end_of_changes(const struct kv_changes *c)
{
	assert(c->bytes.size <= UINT32_MAX);
	return (uint32_t)c->bytes.size;
}

/* If the entry has changed this key before, the new change reuses the key, and its old record is the new record of the
 * last change. Otherwise this returns true, and the caller appends the old record. */
static bool begin_draft(struct kv_changes *c, enum kv_table table, struct bytes key)
{
	const struct change *latest;

	soft_assert(c->growing.rows == 0);
	make_room_for_change(c);
	latest = c->before_draft = find_change(c, table, key);
	c->draft = (struct change){ .bytes = &c->bytes, .table = table, .key_size = (uint32_t)key.size };
	if (latest != NULL) {
		c->draft.key_at = latest->key_at;
		c->draft.old_at = latest->new_at;
		c->draft.old_size = latest->new_size;
		return false;
	}
	c->draft.key_at = end_of_changes(c);
	buf_append(&c->bytes, key);
	c->draft.old_at = end_of_changes(c);
	return true;
}

enum err changes_begin(
    struct kv_changes *c, struct table *t, enum kv_table table, struct bytes key, struct bytes *old)
{
	enum err e = ERR_OK;

	if (begin_draft(c, table, key) && deleted_ranges_find(&c->deleted, table, key) == NULL) {
		e = table_get(t, table, key, &c->bytes);
		c->draft.old_size = end_of_changes(c) - c->draft.old_at;
	}
	c->draft.new_at = end_of_changes(c);
	*old = borrow(c, c->draft.old_at, c->draft.old_size);
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

void changes_begin_known(struct kv_changes *c, enum kv_table table, struct bytes key, struct bytes old)
{
	if (begin_draft(c, table, key)) {
		buf_append(&c->bytes, old);
		c->draft.old_size = (uint32_t)old.size;
	}
	c->draft.new_at = end_of_changes(c);
}

void changes_end(struct kv_changes *c)
{
	c->draft.new_size = end_of_changes(c) - c->draft.new_at;
	if (c->draft.old_size == 0 && c->draft.new_size == 0)
		return;
	if (c->before_draft != NULL) {
		c->before_draft->superseded = true;
		RB_REMOVE(latest_changes, &c->latest, c->before_draft);
	}
	c->items[c->count] = c->draft;
	RB_INSERT(latest_changes, &c->latest, &c->items[c->count]);
	if (is_beyond_changes(c, c->draft.table, key_of_change(&c->draft)))
		c->highest[c->draft.table] = (uint32_t)c->count + 1;
	c->count++;
	c->makes_revision |= table_has_revisions(c->draft.table);
	c->deletes_key |= c->draft.table == TABLE_KEYS && c->draft.new_size == 0;
}

/* --- deleted ranges --- */

void changes_close_range(struct kv_changes *c)
{
	struct range_change change = { .position = c->count, .has_lifetimes = c->growing.has_lifetimes };

	if (c->growing.rows == 0)
		return;
	buf_extend(&c->growing.last, 1); /* the least key after it */
	change.range = deleted_ranges_add(&c->deleted, TABLE_KEYS,
	    (struct range){ buf_bytes(&c->growing.first), buf_bytes(&c->growing.last) }, c->growing.rows);
	buf_append(&c->ranges, bytes_of(&change, sizeof(change)));
	buf_clear(&c->growing.first);
	c->growing.rows = 0;
	c->growing.has_lifetimes = false;
	c->makes_revision = c->deletes_key = true;
}

void changes_delete_next(
    struct kv_changes *c, struct bytes key, struct bytes row, const struct record *decoded)
{
	bool fits = c->count < c->listed_max && c->bytes.size + key.size + row.size <= LISTED_BYTES_MAX;

	/* If the entry has changed the key before, the table does not have this row. */
	if ((fits && c->growing.rows == 0) || find_change(c, TABLE_KEYS, key) != NULL) {
		changes_close_range(c);
		changes_begin_known(c, TABLE_KEYS, key, row);
		changes_end(c);
		return;
	}
	if (c->growing.rows++ == 0)
		buf_append(&c->growing.first, key);
	buf_clear(&c->growing.last);
	buf_append(&c->growing.last, key);
	c->growing.has_lifetimes |= decoded->lease != 0 || decoded->expires;
	c->totals.key_bytes += key.size;
	c->totals.row_bytes += row.size;
	c->totals.head_bytes += row_record_bytes(row) - decoded->value_size;
}

size_t changes_range_count(const struct kv_changes *c)
{
	return c->ranges.size / sizeof(struct range_change);
}

struct range_change changes_range_at(const struct kv_changes *c, size_t i)
{
	assert(i < changes_range_count(c));
	return ((const struct range_change *)c->ranges.data)[i];
}

/* --- walking --- */

enum err changes_walk(const struct kv_changes *c, struct table *t, kv_change_visitor visit, void *arg)
{
	size_t listed = 0, ranges = 0;
	enum err e = ERR_OK;

	soft_assert(c->growing.rows == 0);
	while (e == ERR_OK && listed + ranges < c->count + changes_range_count(c)) {
		if (ranges < changes_range_count(c) && changes_range_at(c, ranges).position == listed) {
			e = deleted_range_walk(
			    changes_range_at(c, ranges++).range, t, UINT64_MAX, visit, arg);
		} else {
			struct kv_change change = kv_changes_at(c, listed++);

			e = visit(arg, &change);
		}
	}
	return e;
}

enum err changes_walk_latest(const struct kv_changes *c, kv_change_visitor visit, void *arg)
{
	struct latest_changes tree = c->latest;
	struct change *item;

	RB_FOREACH (item, latest_changes, &tree) {
		struct kv_change change = kv_changes_at(c, (size_t)(item - c->items));
		enum err e = visit(arg, &change);

		if (e != ERR_OK)
			return e;
	}
	return ERR_OK;
}
