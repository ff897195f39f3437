#include <assert.h>
#include <stdlib.h>
#include <string.h>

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
	free(c->order);
	free(c);
}

void kv_changes_clear(struct kv_changes *c)
{
	if (c->bytes.cap > KEEP_BYTES_MAX)
		buf_free(&c->bytes);
	buf_clear(&c->bytes);
	c->count = 0;
	c->order_count = 0;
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
	};
}

static int compare_key(
    const struct kv_changes *c, const struct change *item, enum kv_table table, struct bytes key)
{
	if (item->table != table)
		return item->table < table ? -1 : 1;
	return bytes_compare(borrow(c, item->key_at, item->key_size), key);
}

/* Returns the place in the order of the first key at or above `key`. */
static size_t seek_change(const struct kv_changes *c, enum kv_table table, struct bytes key)
{
	size_t low = 0, high = c->order_count;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (compare_key(c, &c->items[c->order[middle]], table, key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* Gets the change at a place in the order. False if there is none, or it belongs to another table. */
static bool peek_change(const struct kv_changes *c, size_t place, enum kv_table table, struct kv_change *out)
{
	if (place >= c->order_count || c->items[c->order[place]].table != table)
		return false;
	*out = kv_changes_at(c, c->order[place]);
	return true;
}

bool changes_find(const struct kv_changes *c, enum kv_table table, struct bytes key, struct kv_change *out)
{
	return peek_change(c, seek_change(c, table, key), table, out) && bytes_equal(out->key, key);
}

bool changes_find_in(
    const struct kv_changes *c, enum kv_table table, struct range range, bool reverse, struct bytes *key)
{
	struct kv_change change;
	size_t place;

	if (reverse)
		place = seek_change(c, range.to.size > 0 ? table : table + 1, range.to) - 1;
	else
		place = seek_change(c, table, range.from);
	if (!peek_change(c, place, table, &change))
		return false;
	*key = change.key;
	return range_has(range, change.key);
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

/* If the entry has changed this key before, the new change reuses the key, and its old record is the new record of the
 * last change. */
static bool continue_known(struct kv_changes *c, enum kv_table table, struct bytes key)
{
	const struct change *latest;

	c->draft_place = seek_change(c, table, key);
	c->draft_known = false;
	if (c->draft_place == c->order_count)
		return false;
	latest = &c->items[c->order[c->draft_place]];
	if (compare_key(c, latest, table, key) != 0)
		return false;
	c->draft_known = true;
	c->draft = (struct change){ table, latest->key_at, latest->key_size, latest->new_at, latest->new_size,
		0, 0 };
	return true;
}

static void begin_new(struct kv_changes *c, enum kv_table table, struct bytes key)
{
	c->draft = (struct change){ .table = table, .key_at = c->bytes.size, .key_size = key.size };
	buf_append(&c->bytes, key);
	c->draft.old_at = c->bytes.size;
}

enum err changes_begin(
    struct kv_changes *c, struct table *t, enum kv_table table, struct bytes key, struct bytes *old)
{
	enum err e = ERR_OK;

	if (!continue_known(c, table, key)) {
		begin_new(c, table, key);
		e = table_get(t, table, key, &c->bytes);
		c->draft.old_size = c->bytes.size - c->draft.old_at;
	}
	c->draft.new_at = c->bytes.size;
	*old = borrow(c, c->draft.old_at, c->draft.old_size);
	return e == ERR_NOT_FOUND ? ERR_OK : e;
}

void changes_begin_known(struct kv_changes *c, enum kv_table table, struct bytes key, struct bytes old)
{
	if (!continue_known(c, table, key)) {
		begin_new(c, table, key);
		buf_append(&c->bytes, old);
		c->draft.old_size = old.size;
	}
	c->draft.new_at = c->bytes.size;
}

static void insert_in_order(struct kv_changes *c, size_t place)
{
	if (c->order_count == c->order_cap) {
		c->order_cap = c->order_cap == 0 ? 16 : c->order_cap * 2;
		c->order = xreallocarray(c->order, c->order_cap, sizeof(*c->order));
	}
	memmove(c->order + place + 1, c->order + place, (c->order_count - place) * sizeof(*c->order));
	c->order_count++;
}

void changes_end(struct kv_changes *c)
{
	c->draft.new_size = c->bytes.size - c->draft.new_at;
	if (c->draft.old_size == 0 && c->draft.new_size == 0)
		return;
	if (c->count == c->cap) {
		c->cap = c->cap == 0 ? 16 : c->cap * 2;
		c->items = xreallocarray(c->items, c->cap, sizeof(*c->items));
	}
	if (!c->draft_known)
		insert_in_order(c, c->draft_place);
	c->order[c->draft_place] = (uint32_t)c->count;
	c->items[c->count++] = c->draft;
	c->makes_revision |= table_has_revisions(c->draft.table);
}
