#include <assert.h>
#include <stdlib.h>

#include "worker/kv/changes.h"

/* After a large operation, a buffer above this size is freed instead of kept. */
#define KEEP_BYTES_MAX ((size_t)8 * 1024 * 1024)

struct kv_changes *kv_changes_new(void)
{
	return xcalloc(1, sizeof(struct kv_changes));
}

void kv_changes_free(struct kv_changes *c)
{
	if (c == NULL)
		return;
	buf_free(&c->bytes);
	free(c->items);
	free(c);
}

void kv_changes_clear(struct kv_changes *c)
{
	if (c->bytes.cap > KEEP_BYTES_MAX)
		buf_free(&c->bytes);
	if (c->cap * sizeof(*c->items) > KEEP_BYTES_MAX) {
		free(c->items);
		c->items = NULL;
		c->cap = 0;
	}
	buf_clear(&c->bytes);
	c->count = 0;
	RB_INIT(&c->latest);
	c->makes_revision = false;
}

size_t kv_changes_count(const struct kv_changes *c)
{
	return c->count;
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

/* Returns the latest change of the first key at or above `key`, which may be of a later table; or NULL. */
static struct change *seek_change(const struct kv_changes *c, enum kv_table table, struct bytes key)
{
	struct sought_change sought = { .change.table = table, .key = key };
	struct latest_changes tree = c->latest; /* the library takes no constant tree */

	/* The deletion of a range and a sorted batch always ask beyond the end. */
	if (c->count == 0 || compare_changes(&sought.change, &c->items[c->highest]) > 0)
		return NULL;
	return RB_NFIND(latest_changes, &tree, &sought.change);
}

static struct change *find_change(const struct kv_changes *c, enum kv_table table, struct bytes key)
{
	struct change *item = seek_change(c, table, key);

	return item != NULL && item->table == table && bytes_equal(key_of_change(item), key) ? item : NULL;
}

bool changes_find(const struct kv_changes *c, enum kv_table table, struct bytes key, struct kv_change *out)
{
	const struct change *item = find_change(c, table, key);

	if (item != NULL)
		*out = kv_changes_at(c, (size_t)(item - c->items));
	return item != NULL;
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

int64_t changes_growth(const struct kv_changes *c, enum kv_table table, struct range range)
{
	int64_t growth = 0;

	for (size_t i = 0; i < c->count; i++) {
		struct kv_change change = kv_changes_at(c, i);

		if (change.table == table && range_has(range, change.key))
			growth += (change.new_record.size > 0) - (change.old_record.size > 0);
	}
	return growth;
}

/* The tree points into the items, so it is made again when they move. */
static void make_room_for_change(struct kv_changes *c)
{
	if (c->count < c->cap)
		return;
	c->cap = c->cap == 0 ? 16 : c->cap * 2;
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

	if (begin_draft(c, table, key)) {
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
	if (c->count == 0 || compare_changes(&c->items[c->count], &c->items[c->highest]) > 0)
		c->highest = c->count;
	c->count++;
	c->makes_revision |= table_has_revisions(c->draft.table);
}
