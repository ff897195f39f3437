#define _GNU_SOURCE /* qsort_r() */
#include "worker/kv/window.h"

#include <assert.h>
#include <bsd/sys/tree.h>
#include <stdlib.h>
#include <string.h>

#include "common/crc.h"
#include "worker/kv/fifo.h"
#include "worker/kv/record.h"

#define WIRE_TABLE "worker/kv/window.def"
#define WIRE_PREFIX window
#include "common/wire_define.h"

#define RING_SLOTS_LEAST 16
#define PROBE_UNDOS_MAX 16 /* for window_unchanged_until() */
/* After a large revision, a buffer above this size is freed instead of kept. */
#define DRAFT_BYTES_MAX ((size_t)4 * 1024 * 1024)

/* A deletion, in the tree. */
struct tombstone {
	RB_ENTRY(tombstone) node;
	struct bytes key;
	uint64_t revision; /* 0: not in the tree, because its revision has deleted the same key before */
};

/* Finds a change within its revision. Locators are sorted by hash, key and offset. The hash comes first, so that a search
 * need not fetch keys from all over the revision. */
struct locator {
	uint32_t hash, offset;
	/* In the first locator of a key: how many revisions later its record was replaced; 0: it is still in the table. */
	uint32_t link;
};

/* One revision. The tombstones are followed by a locator for each change, and those by the encoded changes. */
struct kept {
	uint64_t time_ms;
	uint32_t size; /* of all changes */
	uint32_t count; /* of those of keys */
	uint32_t creations, deletions; /* among them */
	struct tombstone tombstones[];
};

/* Most revisions change one key. Their link is here and not in the locator. So the put that replaces such a record does not
 * touch its revision, which has long left the processor's cache. */
struct place {
	struct kept *kept;
	uint32_t only_hash; /* of its only key; 0: the links are in the locators */
	uint32_t link;
};

struct window {
	uint64_t base, newest, changes, limit;
	struct place *ring; /* by revision, modulo `slots` */
	size_t slots; /* a power of two, or 0 */
	struct fifo memory;
	RB_HEAD(tombstones, tombstone) deleted;
	struct buf draft;
};

static int compare_tombstones(const struct tombstone *a, const struct tombstone *b)
{
	int order = bytes_compare(a->key, b->key);

	return order != 0 ? order : (a->revision > b->revision) - (a->revision < b->revision);
}

RB_GENERATE_INTERNAL(tombstones, tombstone, node, compare_tombstones, __attribute__((unused)) static)

/* --- one revision --- */

static size_t size_of_kept(const struct kept *k)
{
	return sizeof(*k) + k->deletions * sizeof(struct tombstone) + k->count * sizeof(struct locator) +
	       k->size;
}

static struct locator *locators_of(struct kept *k)
{
	return (struct locator *)(k->tombstones + k->deletions);
}

static uint8_t *changes_of(struct kept *k)
{
	return (uint8_t *)(locators_of(k) + k->count);
}

static struct window_change change_at(struct kept *k, uint32_t offset)
{
	struct reader r = reader_of(bytes_of(changes_of(k) + offset, k->size - offset));
	struct window_change c;

	window_change_get(&r, &c);
	return c;
}

static int compare_locator(
    struct kept *k, const struct locator *a, const struct locator *b, struct bytes key_of_b)
{
	int order = (a->hash > b->hash) - (a->hash < b->hash);

	if (order == 0)
		order = bytes_compare(change_at(k, a->offset).key, key_of_b);
	return order != 0 ? order : (a->offset > b->offset) - (a->offset < b->offset);
}

static int sort_locators(const void *a, const void *b, void *k)
{
	return compare_locator(k, a, b, change_at(k, ((const struct locator *)b)->offset).key);
}

/* Finds the first change of a key that is encoded at `offset` or later. NULL: there is none. */
static struct locator *find_change(
    struct kept *k, struct bytes key, uint32_t offset, struct window_change *out)
{
	const struct locator wanted = { .hash = crc32c(0, key), .offset = offset };
	struct locator *low = locators_of(k), *high = low + k->count - 1;

	if (k->count == 0)
		return NULL;
	while (low < high) {
		struct locator *middle = low + (high - low) / 2;

		if (compare_locator(k, middle, &wanted, key) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	*out = change_at(k, low->offset);
	return bytes_equal(out->key, key) && low->offset >= offset ? low : NULL;
}

/* The first change of a key has its record from before the revision. */
static bool find_first_change(struct kept *k, struct bytes key, struct window_change *out)
{
	return find_change(k, key, 0, out) != NULL;
}

/* Fills in the numbers of a revision. False if it is malformed. */
static bool measure_revision(const struct window_revision *revision, struct kept *out)
{
	struct reader r = reader_of(revision->changes);
	struct window_change c;

	*out = (struct kept){ .time_ms = revision->time_ms, .size = (uint32_t)r.left };
	do {
		if (!window_change_get(&r, &c) || c.key.size == 0 || c.kind > WINDOW_LOCK ||
		    (c.kind != WINDOW_PUT && c.old_record.size == 0 && c.new_record.size == 0))
			return false;
		if (c.kind == WINDOW_LOCK)
			continue;
		out->count++;
		out->creations += c.old_record.size == 0;
		out->deletions += c.kind == WINDOW_DELETE;
	} while (r.left > 0);
	return true;
}

/* --- growing and shrinking --- */

static struct place *place_at(const struct window *w, uint64_t revision)
{
	assert(revision > w->base && revision <= w->newest);
	return &w->ring[revision & (w->slots - 1)];
}

static struct kept *kept_at(const struct window *w, uint64_t revision)
{
	return place_at(w, revision)->kept;
}

/* Finds the link of a key that this revision has written. NULL: it has not, so the state is corrupt. */
static uint32_t *find_link(const struct window *w, uint64_t revision, struct bytes key)
{
	struct place *p = place_at(w, revision);
	struct window_change written;
	struct locator *first;

	if (p->only_hash != 0)
		return p->only_hash == crc32c(0, key) ? &p->link : NULL;
	first = find_change(p->kept, key, 0, &written);
	return first != NULL ? &first->link : NULL;
}

static void resize_ring(struct window *w, size_t slots)
{
	struct place *ring = xreallocarray(NULL, slots, sizeof(*ring));

	for (uint64_t revision = w->newest; revision > w->base; revision--)
		ring[revision & (slots - 1)] = *place_at(w, revision);
	free(w->ring);
	w->ring = ring;
	w->slots = slots;
}

void window_reset(struct window *w, uint64_t revision)
{
	fifo_clear(&w->memory);
	free(w->ring);
	*w = (struct window){ .base = revision, .newest = revision, .limit = w->limit, .draft = w->draft };
}

struct window *window_new(uint64_t revision)
{
	struct window *w = xcalloc(1, sizeof(*w));

	window_reset(w, revision);
	return w;
}

void window_free(struct window *w)
{
	if (w == NULL)
		return;
	window_reset(w, 0);
	buf_free(&w->draft);
	free(w);
}

struct window_extent window_extent(const struct window *w)
{
	return (struct window_extent){ w->base, w->newest, w->changes,
		w->memory.bytes + w->slots * sizeof(struct place) };
}

static void drop_oldest_revision(struct window *w)
{
	struct kept *k = kept_at(w, w->base + 1);

	for (uint32_t i = 0; i < k->deletions; i++)
		if (k->tombstones[i].revision != 0)
			RB_REMOVE(tombstones, &w->deleted, &k->tombstones[i]);
	w->changes -= k->count;
	fifo_pop(&w->memory, size_of_kept(k));
	if (++w->base == w->newest)
		window_reset(w, w->newest);
	else if (w->slots > RING_SLOTS_LEAST && w->newest - w->base < w->slots / 4)
		resize_ring(w, w->slots / 2);
}

static void keep_window_limit(struct window *w)
{
	while (window_extent(w).bytes > w->limit)
		drop_oldest_revision(w);
}

void window_set_limit(struct window *w, uint64_t bytes)
{
	w->limit = bytes;
	keep_window_limit(w);
}

void window_drop_below(struct window *w, uint64_t revision)
{
	while (w->base < w->newest && w->base + 1 < revision)
		drop_oldest_revision(w);
}

void window_drop_older(struct window *w, uint64_t time_ms)
{
	while (w->base < w->newest && kept_at(w, w->base + 1)->time_ms < time_ms)
		drop_oldest_revision(w);
}

/* Tells the revision that wrote the old record of a change where that record is now: in the newest revision. */
static void link_writer(struct window *w, const struct window_change *c)
{
	struct record old;
	uint32_t *link;

	if (c->old_record.size == 0 || record_get(c->old_record, &old) != ERR_OK || old.modify <= w->base ||
	    old.modify >= w->newest)
		return;
	if ((link = find_link(w, old.modify, c->key)) != NULL)
		*link = (uint32_t)(w->newest - old.modify);
}

/* Makes the locators and tombstones of the newest revision. */
static void index_changes(struct window *w, struct kept *k)
{
	struct reader r = reader_of(bytes_of(changes_of(k), k->size));
	struct tombstone *t = k->tombstones;
	struct window_change c;

	for (uint32_t i = 0; i < k->count;) {
		uint32_t offset = k->size - (uint32_t)r.left;

		window_change_get(&r, &c);
		if (c.kind == WINDOW_LOCK)
			continue;
		locators_of(k)[i++] = (struct locator){ .hash = crc32c(0, c.key), .offset = offset };
		link_writer(w, &c);
		if (c.kind != WINDOW_DELETE)
			continue;
		*t = (struct tombstone){ .key = c.key, .revision = w->newest };
		if (RB_INSERT(tombstones, &w->deleted, t) != NULL)
			t->revision = 0;
		t++;
	}
	if (k->count == 1)
		place_at(w, w->newest)->only_hash = locators_of(k)->hash;
	else if (k->count > 1)
		qsort_r(locators_of(k), k->count, sizeof(struct locator), sort_locators, k);
}

bool window_append(struct window *w, const struct window_revision *revision)
{
	struct kept head, *k;

	if (revision->number != w->newest + 1 || !measure_revision(revision, &head))
		return false;
	if (w->newest - w->base == w->slots)
		resize_ring(w, w->slots == 0 ? RING_SLOTS_LEAST : w->slots * 2);
	k = fifo_push(&w->memory, size_of_kept(&head));
	*k = head;
	memcpy(changes_of(k), revision->changes.data, k->size);
	*place_at(w, ++w->newest) = (struct place){ .kept = k };
	w->changes += k->count;
	index_changes(w, k);
	keep_window_limit(w);
	return true;
}

/* Encodes the changes of keys and locks. Gives up if the window could not keep them. */
static bool draft_changes(struct window *w, const struct kv_changes *changes)
{
	buf_clear(&w->draft);
	for (size_t i = 0; i < kv_changes_count(changes); i++) {
		struct kv_change c = kv_changes_at(changes, i);
		uint8_t kind = c.table == TABLE_LOCKS   ? WINDOW_LOCK
			       : c.new_record.size == 0 ? WINDOW_DELETE
							: WINDOW_PUT;

		if (table_has_revisions(c.table))
			window_change_put(
			    &w->draft, &(struct window_change){ kind, c.key, c.old_record, c.new_record });
		if (w->draft.size > w->limit || w->draft.size > WINDOW_REVISION_BYTES_MAX)
			return false;
	}
	return true;
}

void window_record(struct window *w, uint64_t time_ms, const struct kv_changes *changes)
{
	uint64_t number = w->newest + 1;

	if (!draft_changes(w, changes) ||
	    !window_append(w, &(struct window_revision){ number, time_ms, buf_bytes(&w->draft) }))
		window_reset(w, number);
	if (w->draft.cap > DRAFT_BYTES_MAX)
		buf_free(&w->draft);
}

/* --- reading --- */

struct window_revision window_at(const struct window *w, uint64_t revision)
{
	struct kept *k = kept_at(w, revision);

	return (struct window_revision){ revision, k->time_ms, bytes_of(changes_of(k), k->size) };
}

bool window_find_written(
    const struct window *w, uint64_t revision, struct bytes key, size_t end, struct bytes *record)
{
	struct kept *k = kept_at(w, revision);
	struct window_change next;

	if (find_change(k, key, (uint32_t)end, &next) == NULL) {
		uint32_t later = *find_link(w, revision, key);

		if (later == 0)
			return false;
		find_first_change(kept_at(w, revision + later), key, &next);
	}
	*record = next.old_record;
	return true;
}

/* Returns the first tombstone at or after (key, revision), or NULL. */
static struct tombstone *seek_tombstone(const struct window *w, struct bytes key, uint64_t revision)
{
	struct tombstone wanted = { .key = key, .revision = revision };
	struct tombstones tree = w->deleted; /* the library takes no constant tree */

	return RB_NFIND(tombstones, &tree, &wanted);
}

/* If the key was deleted after `revision`, goes back to before the first such deletion. From there back, the chain is
 * unbroken. Returns the revision as of which *record is. */
static uint64_t undo_deletion(
    const struct window *w, uint64_t revision, struct bytes key, struct bytes *record)
{
	const struct tombstone *t = seek_tombstone(w, key, revision + 1);
	struct window_change c;

	if (t != NULL && bytes_equal(t->key, key)) {
		find_first_change(kept_at(w, t->revision), key, &c);
		*record = c.old_record;
		return t->revision - 1;
	}
	return w->newest;
}

enum err window_rewind(
    const struct window *w, uint64_t revision, struct bytes key, struct bytes *record, uint64_t *undos)
{
	uint64_t known = undo_deletion(w, revision, key, record); /* *record is as of this revision */
	struct window_change c;
	struct record r;
	enum err e;

	assert(revision >= w->base && revision <= w->newest);
	while (record->size > 0) {
		if ((e = record_get(*record, &r)) != ERR_OK || r.modify <= revision)
			return e;
		if (r.create > revision)
			break;
		if (r.modify > known || !find_first_change(kept_at(w, r.modify), key, &c))
			return ERR_COMPACTED;
		*record = c.old_record;
		known = r.modify - 1;
		++*undos;
	}
	*record = (struct bytes){ NULL, 0 };
	return ERR_OK;
}

uint64_t window_unchanged_until(
    const struct window *w, uint64_t revision, struct bytes key, struct bytes record)
{
	uint64_t until = undo_deletion(w, revision, key, &record);
	struct window_change c;
	struct record r;

	for (int undos = 0; record.size > 0; undos++) {
		if (undos == PROBE_UNDOS_MAX || record_get(record, &r) != ERR_OK || r.modify > until)
			return revision;
		if (r.modify <= revision)
			break;
		if (!find_first_change(kept_at(w, r.modify), key, &c))
			return revision;
		record = c.old_record;
		until = r.modify - 1;
	}
	return until;
}

/* Returns the last tombstone before the end of a range, or NULL. */
static struct tombstone *last_tombstone(const struct window *w, struct range range)
{
	struct tombstone *beyond = range.to.size == 0 ? NULL : seek_tombstone(w, range.to, 0);
	struct tombstones tree = w->deleted;

	return beyond == NULL ? RB_MAX(tombstones, &tree) : RB_PREV(tombstones, &tree, beyond);
}

bool window_find_deleted(const struct window *w, struct range range, bool reverse, struct bytes *key)
{
	const struct tombstone *t = reverse ? last_tombstone(w, range) : seek_tombstone(w, range.from, 0);

	if (t == NULL)
		return false;
	*key = t->key;
	return range_has(range, t->key);
}

static int64_t growth_of(struct kept *k, struct range range)
{
	struct reader r = reader_of(bytes_of(changes_of(k), k->size));
	struct window_change c;
	int64_t growth = 0;

	while (r.left > 0 && window_change_get(&r, &c)) {
		if (c.kind != WINDOW_LOCK && range_has(range, c.key))
			growth += (c.old_record.size == 0) - (c.kind == WINDOW_DELETE);
	}
	return growth;
}

int64_t window_growth(const struct window *w, uint64_t revision, struct range range, uint64_t *undos)
{
	int64_t growth = 0;

	for (uint64_t later = revision + 1; later <= w->newest; later++) {
		struct kept *k = kept_at(w, later);

		if (k->creations > 0 || k->deletions > 0)
			growth += growth_of(k, range);
		*undos += k->count;
	}
	return growth;
}
