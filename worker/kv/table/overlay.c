#include "worker/kv/table/overlay.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/queue.h>
#include <xxhash.h>

#include "common/soft_assert.h"
#include "worker/kv/table/range.h"

/* Larger records pass through, which bounds the time that one step of a drain takes. */
#define CACHED_RECORD_BYTES_MAX 8192
#define BYTES_A_BUCKET 128
/* Finding the end of a gap costs as much as two gets, so keys in random order should rarely get this far. */
#define GAP_AFTER_MISSES 8
/* Rising keys may also lie far apart, as in a batch with one key for each folder. So the misses double after a gap that was of no use. */
#define GAP_DOUBLINGS_MAX 5
#define DIRTY_FILTER_WORDS ((size_t)512)

enum cached_state {
	CACHED_READ,
	CACHED_WRITTEN, /* so it is likely to be written again */
	CACHED_DIRTY,
};

struct cached {
	LIST_ENTRY(cached) in_bucket;
	TAILQ_ENTRY(cached) link;
	enum cached_state state;
	uint32_t key_size, size; /* of the record */
	uint16_t note_size;
	bool was_offered, has_note;
	uint8_t data[]; /* the key, the record, and room for the note */
};
TAILQ_HEAD(cached_list, cached);
LIST_HEAD(cached_bucket, cached);

/* A range in which the table has no key. An import or another sorted batch of new keys then needs no search for each. */
struct gap {
	struct buf from, to; /* an empty `to` is the end of the table */
	bool is_known;
	unsigned misses; /* until then: of rising keys in a row, the last of which is `from` */
	unsigned doublings; /* how many gaps were found since one was of use */
};

struct overlay {
	struct table table;
	struct table *below;
	struct cached_bucket
	    *buckets; /* not uthash, whose longer chains cost a miss of the processor's cache for each link */
	size_t bucket_count;
	struct cached_list clean, dirty; /* oldest first */
	/* A bit for each key that was dirty since none was. It spares a scan two misses of the processor's cache for each key. */
	uint64_t dirty_filter[DIRTY_FILTER_WORDS];
	size_t bytes, limit;
	uint64_t seed;
	struct gap gap;
	bool draining, scanning;
};

static struct overlay *overlay_of(struct table *t)
{
	return (struct overlay *)t;
}

/* --- the records in memory --- */

static struct bytes key_of_cached(const struct cached *c)
{
	return bytes_of(c->data, c->key_size);
}

static struct bytes record_of_cached(const struct cached *c)
{
	return bytes_of(c->data + c->key_size, c->size);
}

static struct cached_list *list_of_cached(struct overlay *o, const struct cached *c)
{
	return c->state == CACHED_DIRTY ? &o->dirty : &o->clean;
}

static struct cached_bucket *cached_bucket_of(const struct overlay *o, struct bytes key)
{
	return &o->buckets[XXH3_64bits_withSeed(key.data, key.size, o->seed) % o->bucket_count];
}

static struct cached *find_cached(const struct overlay *o, enum kv_table table, struct bytes key)
{
	struct cached *c = table == TABLE_KEYS ? LIST_FIRST(cached_bucket_of(o, key)) : NULL;

	while (c != NULL && !bytes_equal(key_of_cached(c), key))
		c = LIST_NEXT(c, in_bucket);
	return c;
}

static size_t bit_in_dirty_filter(const struct overlay *o, struct bytes key)
{
	return XXH3_64bits_withSeed(key.data, key.size, o->seed) % (DIRTY_FILTER_WORDS * 64);
}

static void note_dirty_key(struct overlay *o, struct bytes key)
{
	const size_t bit = bit_in_dirty_filter(o, key);

	if (TAILQ_EMPTY(&o->dirty))
		memset(o->dirty_filter, 0, sizeof(o->dirty_filter));
	o->dirty_filter[bit / 64] |= UINT64_C(1) << (bit % 64);
}

static bool may_be_dirty(const struct overlay *o, struct bytes key)
{
	size_t bit = 0;

	if (TAILQ_EMPTY(&o->dirty))
		return false;
	bit = bit_in_dirty_filter(o, key);
	return (o->dirty_filter[bit / 64] >> (bit % 64) & 1) != 0;
}

static void set_cached_state(struct overlay *o, struct cached *c, enum cached_state state)
{
	if (c->state == state)
		return;
	if (state == CACHED_DIRTY)
		note_dirty_key(o, key_of_cached(c));
	TAILQ_REMOVE(list_of_cached(o, c), c, link);
	c->state = state;
	TAILQ_INSERT_TAIL(list_of_cached(o, c), c, link);
}

/* Accepts NULL. */
static void forget_cached(struct overlay *o, struct cached *c)
{
	if (c == NULL)
		return;
	o->bytes -= sizeof(*c) + c->key_size + c->size + c->note_size;
	TAILQ_REMOVE(list_of_cached(o, c), c, link);
	LIST_REMOVE(c, in_bucket);
	free(c);
}

/* Returns NULL if there is no room. Only clean records make way. */
static struct cached *add_cached(struct overlay *o, struct bytes key, struct bytes record, uint16_t note_size)
{
	size_t bytes = sizeof(struct cached) + key.size + record.size + note_size;
	struct cached_bucket *bucket = cached_bucket_of(o, key);
	struct cached *c;

	if (record.size > CACHED_RECORD_BYTES_MAX)
		return NULL;
	while (o->bytes + bytes > o->limit && !TAILQ_EMPTY(&o->clean))
		forget_cached(o, TAILQ_FIRST(&o->clean));
	if (o->bytes + bytes > o->limit)
		return NULL;
	o->bytes += bytes;
	c = xmalloc(bytes);
	*c = (struct cached){ .state = CACHED_READ,
		.key_size = (uint32_t)key.size,
		.size = (uint32_t)record.size,
		.note_size = note_size };
	memcpy(c->data, key.data, key.size);
	memcpy(c->data + key.size, record.data, record.size);
	LIST_INSERT_HEAD(bucket, c, in_bucket);
	TAILQ_INSERT_TAIL(&o->clean, c, link);
	return c;
}

static struct cached *replace_cached(
    struct overlay *o, struct cached *c, struct bytes key, struct bytes record)
{
	if (c->size == record.size) {
		memcpy(c->data + key.size, record.data, record.size);
		c->has_note = false;
		return c;
	}
	forget_cached(o, c);
	return add_cached(o, key, record, 0);
}

enum err overlay_drain(struct overlay *o, size_t records, bool *more)
{
	struct cached *c;
	enum err e;

	o->draining = true;
	for (; records > 0 && (c = TAILQ_FIRST(&o->dirty)) != NULL; records--) {
		e = table_put(o->below, TABLE_KEYS, key_of_cached(c), record_of_cached(c));
		if (e != ERR_OK)
			return e;
		set_cached_state(o, c, CACHED_WRITTEN);
	}
	*more = !TAILQ_EMPTY(&o->dirty);
	return ERR_OK;
}

bool overlay_has_room(const struct overlay *o)
{
	return o->bytes < o->limit / 4 * 3;
}

void overlay_offer_note(struct overlay *o, struct bytes key, struct bytes row, struct bytes note)
{
	struct cached *c = note.size <= OVERLAY_NOTE_BYTES_MAX ? find_cached(o, TABLE_KEYS, key) : NULL;
	enum cached_state state;

	if (c == NULL || !bytes_equal(record_of_cached(c), row))
		return;
	if (c->note_size != note.size) {
		/* A dirty record must not risk its place. */
		if (!c->was_offered || (state = c->state) == CACHED_DIRTY) {
			c->was_offered = true;
			return;
		}
		forget_cached(o, c);
		if ((c = add_cached(o, key, row, (uint16_t)note.size)) == NULL)
			return;
		set_cached_state(o, c, state);
	}
	memcpy(c->data + c->key_size + c->size, note.data, note.size);
	c->has_note = true;
}

bool overlay_find_note(const struct overlay *o, struct bytes key, struct bytes row, struct bytes *note)
{
	const struct cached *c = find_cached(o, TABLE_KEYS, key);

	if (c == NULL || !c->has_note || !bytes_equal(record_of_cached(c), row))
		return false;
	*note = bytes_of(c->data + c->key_size + c->size, c->note_size);
	return true;
}

enum err overlay_peek(struct overlay *o, struct bytes key, struct buf *record)
{
	const struct cached *c = find_cached(o, TABLE_KEYS, key);

	if (c == NULL)
		return table_get(o->below, TABLE_KEYS, key, record);
	buf_append(record, record_of_cached(c));
	return ERR_OK;
}

/* --- the gap --- */

static bool is_in_gap(const struct gap *g, struct bytes key)
{
	return g->is_known && range_has((struct range){ buf_bytes(&g->from), buf_bytes(&g->to) }, key);
}

static void forget_gap(struct gap *g)
{
	g->is_known = false;
	g->misses = 0;
}

static bool on_end_of_gap(void *arg, struct bytes key, struct bytes record)
{
	(void)record;
	buf_append(arg, key);
	return false;
}

/* Returns ERR_NOT_FOUND, or the table's error. */
static enum err note_absent_key(struct overlay *o, struct bytes key)
{
	struct gap *g = &o->gap;
	bool rises = !g->is_known && bytes_compare(key, buf_bytes(&g->from)) > 0;
	enum err e;

	/* A table has one scan at a time. */
	g->misses = o->scanning ? 0 : rises ? g->misses + 1 : 1;
	g->is_known = false;
	buf_clear(&g->from);
	buf_append(&g->from, key);
	if (g->misses < (unsigned)GAP_AFTER_MISSES << g->doublings)
		return ERR_NOT_FOUND;
	buf_clear(&g->to);
	if ((e = table_scan(o->below, TABLE_KEYS, key, on_end_of_gap, &g->to)) != ERR_OK)
		return e;
	g->is_known = true;
	g->doublings += g->doublings < GAP_DOUBLINGS_MAX;
	return ERR_NOT_FOUND;
}

/* --- as a table --- */

static enum err get_overlaid(struct table *t, enum kv_table table, struct bytes key, struct buf *record)
{
	struct overlay *o = overlay_of(t);
	const struct cached *c;
	size_t from = record->size;
	enum err e = ERR_OK;

	if (table != TABLE_KEYS)
		return table_get(o->below, table, key, record);
	if (is_in_gap(&o->gap, key)) {
		o->gap.doublings = 0;
		return ERR_NOT_FOUND;
	}
	if ((c = find_cached(o, table, key)) != NULL)
		buf_append(record, record_of_cached(c));
	else if ((e = table_get(o->below, table, key, record)) == ERR_OK)
		add_cached(o, key, buf_bytes_from(record, from), 0);
	return e == ERR_NOT_FOUND ? note_absent_key(o, key) : e;
}

/* The first put of a key passes through. Its page has just been read, and might have to be read again later. */
static enum err put_overlaid(struct table *t, enum kv_table table, struct bytes key, struct bytes record)
{
	struct overlay *o = overlay_of(t);
	struct cached *c = find_cached(o, table, key);
	bool waits = c != NULL && (c->state == CACHED_DIRTY || (c->state == CACHED_WRITTEN && !o->draining));

	soft_assert(!o->scanning);
	forget_gap(&o->gap);
	if (c != NULL && (c = replace_cached(o, c, key, record)) != NULL)
		set_cached_state(o, c, waits ? CACHED_DIRTY : CACHED_WRITTEN);
	return waits && c != NULL ? ERR_OK : table_put(o->below, table, key, record);
}

static enum err remove_overlaid(struct table *t, enum kv_table table, struct bytes key)
{
	struct overlay *o = overlay_of(t);

	soft_assert(!o->scanning);
	forget_cached(o, find_cached(o, table, key));
	return table_remove(o->below, table, key);
}

struct overlaid_scan {
	struct overlay *overlay;
	enum kv_table table;
	bool (*visit)(void *arg, struct bytes key, struct bytes record);
	void *arg;
};

/* A clean record is not lent, because a get by the visitor could displace it. */
static bool on_overlaid_record(void *arg, struct bytes key, struct bytes record)
{
	const struct overlaid_scan *s = arg;
	struct overlay *o = s->overlay;
	/* So the pages of a small state get notes, and a long scan displaces nothing. */
	bool keeps = s->table == TABLE_KEYS && overlay_has_room(o);
	const struct cached *c = keeps || may_be_dirty(o, key) ? find_cached(o, s->table, key) : NULL;
	bool more;

	if (c == NULL && keeps)
		add_cached(o, key, record, 0);
	if (c != NULL && c->state == CACHED_DIRTY)
		record = record_of_cached(c);
	o->scanning = true;
	more = s->visit(s->arg, key, record);
	o->scanning = false;
	return more;
}

static enum err scan_overlaid(struct table *t, enum kv_table table, struct bytes from,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct overlaid_scan s = { overlay_of(t), table, visit, arg };

	return table_scan(s.overlay->below, table, from, on_overlaid_record, &s);
}

static enum err scan_overlaid_back(struct table *t, enum kv_table table, struct bytes below,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg)
{
	struct overlaid_scan s = { overlay_of(t), table, visit, arg };

	return table_scan_back(s.overlay->below, table, below, on_overlaid_record, &s);
}

static enum err count_overlaid(
    struct table *t, enum kv_table table, struct bytes from, struct bytes to, uint64_t *count)
{
	return table_count(overlay_of(t)->below, table, from, to, count);
}

static enum err commit_overlaid(struct table *t)
{
	struct overlay *o = overlay_of(t);
	bool more;
	enum err e = overlay_drain(o, SIZE_MAX, &more);

	o->draining = false;
	return e != ERR_OK ? e : table_commit(o->below);
}

static enum err flush_overlaid(struct table *t)
{
	return table_flush(overlay_of(t)->below);
}

static enum err checkpoint_overlaid(struct table *t)
{
	return table_checkpoint(overlay_of(t)->below);
}

static struct table_facts facts_of_overlaid(struct table *t)
{
	return table_facts(overlay_of(t)->below);
}

static struct value_files *value_files_of_overlaid(struct table *t)
{
	return table_value_files(overlay_of(t)->below);
}

static const struct table_ops overlay_ops = {
	.get = get_overlaid,
	.put = put_overlaid,
	.remove = remove_overlaid,
	.scan = scan_overlaid,
	.scan_back = scan_overlaid_back,
	.count = count_overlaid,
	.commit = commit_overlaid,
	.flush = flush_overlaid,
	.checkpoint = checkpoint_overlaid,
	.facts = facts_of_overlaid,
	.value_files = value_files_of_overlaid,
};

struct overlay *overlay_new(struct table *below)
{
	struct overlay *o = xcalloc(1, sizeof(*o));

	o->table.ops = &overlay_ops;
	o->below = below;
	TAILQ_INIT(&o->clean);
	TAILQ_INIT(&o->dirty);
	overlay_set_memory(o, 0, 0);
	return o;
}

void overlay_free(struct overlay *o)
{
	for (size_t i = 0; i < o->bucket_count; i++)
		while (!LIST_EMPTY(&o->buckets[i]))
			forget_cached(o, LIST_FIRST(&o->buckets[i]));
	soft_assert(o->bytes == 0);
	free(o->buckets);
	buf_free(&o->gap.from);
	buf_free(&o->gap.to);
	free(o);
}

struct table *overlay_table(struct overlay *o)
{
	return &o->table;
}

struct table *overlay_below(struct overlay *o)
{
	return o->below;
}

void overlay_set_memory(struct overlay *o, size_t bytes, uint64_t seed)
{
	assert(o->bytes == 0);
	free(o->buckets);
	o->bucket_count = bytes / BYTES_A_BUCKET + 1;
	o->buckets = xcalloc(o->bucket_count, sizeof(*o->buckets));
	o->limit = bytes;
	o->seed = seed;
}

void overlay_move(struct overlay *o, struct table *below)
{
	assert(TAILQ_EMPTY(&o->dirty));
	while (!TAILQ_EMPTY(&o->clean))
		forget_cached(o, TAILQ_FIRST(&o->clean));
	soft_assert(o->bytes == 0);
	forget_gap(&o->gap);
	o->below = below;
}
