#include "worker/kv/history/recent.h"

#include <assert.h>
#include <bsd/sys/tree.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/soft_assert.h"
#include "worker/kv/changes.h"
#include "worker/kv/history/fifo.h"
#include "worker/kv/history/revision_draft.h"

#define RING_SLOTS_LEAST 8
#define PROBE_UNDOS_MAX 16 /* for recent_unchanged_until() */
#define TOMBSTONE_SKIPS_MAX 32 /* for recent_find_deleted() */
/* After a large revision, a buffer above this size is freed instead of kept. */
#define SPARE_BYTES_MAX ((size_t)4 * 1024 * 1024)

/* A deletion, in the tree. Those of a revision lie right before its `struct kept`. */
struct tombstone {
	RB_ENTRY(tombstone) node;
	struct bytes key;
	uint64_t revision; /* 0: not in the tree, because its revision has deleted the same key before */
};

struct place {
	uint64_t time_ms;
	struct kept *kept;
};

struct recent {
	uint64_t base,
	    newest; /* it has the revisions after `base`, up to `newest`; at most `slots` of them */
	uint64_t changes; /* of keys, in those revisions */
	uint64_t
	    limit; /* between calls, `memory`, `ring` and the shared revisions together have at most this many bytes */
	uint64_t base_wall_ms; /* 0: unknown */
	uint64_t timed_from; /* from this revision on, times of day are known; may be below `base` */
	struct place *ring; /* by revision, modulo `slots` */
	size_t slots; /* a power of two, or 0 */
	struct fifo memory; /* one block for each revision, the oldest first: tombstones, then struct kept */
	uint64_t shared_bytes; /* of the shared revisions, which lie outside it */
	RB_HEAD(tombstones, tombstone) deleted; /* by key and revision; the nodes lie in `memory` */
	struct buf draft; /* the revision that recent_record() encodes; empty between calls */
};

static int compare_tombstones(const struct tombstone *a, const struct tombstone *b)
{
	int order = bytes_compare(a->key, b->key);

	return order != 0 ? order : (a->revision > b->revision) - (a->revision < b->revision);
}

RB_GENERATE_INTERNAL(tombstones, tombstone, node, compare_tombstones, __attribute__((unused)) static)

/* --- growing and shrinking --- */

static struct place *place_at(const struct recent *w, uint64_t revision)
{
	assert(revision > w->base && revision <= w->newest);
	return &w->ring[revision & (w->slots - 1)];
}

/* Finds the link of a key in a revision. NULL: that revision has not changed the key, so the state is corrupt. */
static uint32_t *find_link(const struct recent *w, uint64_t revision, struct bytes key)
{
	struct window_change written;
	struct locator *first = kept_find(place_at(w, revision)->kept, key, 0, &written);

	return first != NULL ? &first->link : NULL;
}

static void resize_ring(struct recent *w, size_t slots)
{
	struct place *ring = xreallocarray(NULL, slots, sizeof(*ring));

	for (uint64_t revision = w->newest; revision > w->base; revision--)
		ring[revision & (slots - 1)] = *place_at(w, revision);
	free(w->ring);
	w->ring = ring;
	w->slots = slots;
}

/* Returns a revision's time of day as it was recorded, also if the revision is before `timed_from`. */
static uint64_t stamp_of(const struct recent *w, uint64_t revision)
{
	return revision == w->base ? w->base_wall_ms : place_at(w, revision)->kept->wall_ms;
}

static void release_shared(struct recent *w, const struct kept *k)
{
	w->shared_bytes -= blob_bytes(kept_shared(k)).size;
	blob_unref(kept_shared(k));
}

void recent_reset_timed(struct recent *w, uint64_t revision, uint64_t wall_ms)
{
	for (uint64_t number = w->newest; w->shared_bytes > 0; number--)
		release_shared(w, place_at(w, number)->kept);
	fifo_clear(&w->memory);
	free(w->ring);
	*w = (struct recent){ .base = revision, .newest = revision, .limit = w->limit, .draft = w->draft };
	w->ring = NULL; /* again, for the static analyzer */
	w->base_wall_ms = wall_ms;
	w->timed_from = revision + (wall_ms == 0);
}

struct recent *recent_new(uint64_t revision)
{
	struct recent *w = xcalloc(1, sizeof(*w));

	recent_reset_timed(w, revision, 0);
	return w;
}

void recent_free(struct recent *w)
{
	recent_reset_timed(w, 0, 0);
	buf_free(&w->draft);
	free(w);
}

struct window_extent recent_extent(const struct recent *w)
{
	return (struct window_extent){ .base = w->base,
		.newest = w->newest,
		.changes = w->changes,
		.bytes = w->memory.bytes + w->shared_bytes + w->slots * sizeof(struct place),
		.recent_base = w->base,
		.recent_changes = w->changes };
}

static size_t size_with_tombstones(const struct kept *k)
{
	return k->deletions * sizeof(struct tombstone) + kept_size(k);
}

static void drop_kept(struct recent *w, struct kept *k)
{
	struct tombstone *t = (struct tombstone *)k - k->deletions;

	for (uint32_t i = 0; i < k->deletions; i++)
		if (t[i].revision != 0)
			RB_REMOVE(tombstones, &w->deleted, &t[i]);
	w->changes -= k->count;
	release_shared(w, k);
	fifo_pop(&w->memory, size_with_tombstones(k));
}

static void drop_oldest_revision(struct recent *w)
{
	w->base_wall_ms = stamp_of(w, w->base + 1);
	drop_kept(w, place_at(w, w->base + 1)->kept);
	soft_assert(
	    w->base + 1 < w->newest || (w->changes == 0 && w->memory.bytes == 0 && RB_EMPTY(&w->deleted)));
	if (++w->base == w->newest)
		recent_reset_timed(w, w->newest, w->base_wall_ms);
	else if (w->slots > RING_SLOTS_LEAST && w->newest - w->base < w->slots / 4)
		resize_ring(w, w->slots / 2);
}

static void keep_recent_limit(struct recent *w)
{
	while (recent_extent(w).bytes > w->limit)
		drop_oldest_revision(w);
}

void recent_set_limit(struct recent *w, uint64_t bytes)
{
	w->limit = bytes;
	keep_recent_limit(w);
}

void recent_drop_below(struct recent *w, uint64_t revision)
{
	while (w->base < w->newest && w->base + 1 < revision)
		drop_oldest_revision(w);
}

uint64_t recent_last_older(const struct recent *w, uint64_t time_ms)
{
	uint64_t last = w->base;

	while (last < w->newest && recent_time_ms(w, last + 1) < time_ms)
		last++;
	return last;
}

/* Returns the revision that wrote the old record of a change; 0: there is no such record, or it is malformed. */
static uint64_t writer_of_old(const struct window_change *c)
{
	struct record old;

	return c->old_record.size > 0 && record_get(c->old_record, &old) == ERR_OK ? old.modify : 0;
}

/* The newest revision has replaced the record that `writer` wrote for this key. Links `writer` to it, so that
 * recent_find_written() finds the record there. */
static void link_writer(struct recent *w, uint64_t writer, struct bytes key)
{
	uint32_t *link = writer > w->base && writer < w->newest ? find_link(w, writer, key) : NULL;

	if (link != NULL)
		*link = (uint32_t)(w->newest - writer);
}

/* With `shared`, the changes are those of that revision. */
static void add_kept(
    struct recent *w, struct place *p, const struct kept *head, struct bytes changes, struct blob *shared)
{
	struct tombstone *t = fifo_push(&w->memory, size_with_tombstones(head));
	struct window_change c;

	p->kept = shared == NULL ? kept_fill(t + head->deletions, head, changes)
				 : kept_fill_shared(t + head->deletions, head, shared);
	w->shared_bytes += blob_bytes(shared).size;
	for (struct reader r = reader_of(kept_changes(p->kept)); r.left > 0 && window_change_get(&r, &c);) {
		if (c.kind != WINDOW_LOCK)
			link_writer(w, writer_of_old(&c), c.key);
		if (c.kind != WINDOW_DELETE)
			continue;
		*t = (struct tombstone){ .key = c.key, .revision = w->newest };
		if (RB_INSERT(tombstones, &w->deleted, t) != NULL)
			t->revision = 0;
		t++;
	}
}

/* Frees a slot in a full ring. If a doubled ring exceeded the limit, many revisions would be dropped for it. Then it is cheaper to
 * drop only the oldest. */
static void make_place(struct recent *w)
{
	if (w->slots > 0 && recent_extent(w).bytes + w->slots * sizeof(struct place) > w->limit)
		drop_oldest_revision(w);
	else
		resize_ring(w, w->slots == 0 ? RING_SLOTS_LEAST : w->slots * 2);
}

static void append_measured(
    struct recent *w, const struct window_revision *revision, struct kept *head, struct blob *shared)
{
	struct place *p;

	if (w->newest - w->base == w->slots)
		make_place(w);
	soft_assert(revision->number == w->newest + 1 && w->newest - w->base < w->slots);
	head->wall_ms = revision->wall_ms;
	w->timed_from = window_timed_after(w->timed_from, stamp_of(w, w->newest), revision);
	p = place_at(w, ++w->newest);
	*p = (struct place){ .time_ms = revision->time_ms };
	add_kept(w, p, head, revision->changes, shared);
	w->changes += head->count;
	keep_recent_limit(w);
}

bool recent_append(struct recent *w, const struct window_revision *revision)
{
	struct kept head;

	if (revision->number != w->newest + 1 || !kept_measure(revision->changes, &head))
		return false;
	append_measured(w, revision, &head, NULL);
	return true;
}

static void record_listed(struct recent *w, struct window_revision revision, const struct kv_changes *changes)
{
	bool fits = revision_draft_listed(changes, MIN(w->limit, WINDOW_REVISION_BYTES_MAX), &w->draft);

	revision.changes = buf_bytes(&w->draft);
	if (!fits || !recent_append(w, &revision))
		recent_reset_timed(w, revision.number, revision.wall_ms);
	if (w->draft.cap > SPARE_BYTES_MAX)
		buf_free(&w->draft);
	buf_clear(&w->draft);
}

/* Older revisions give way before the new one takes its memory. */
static enum err record_shared(
    struct recent *w, struct window_revision revision, struct kv_changes *changes, struct table *t)
{
	struct kept head;
	uint64_t bytes;
	enum err e;

	if (!revision_draft_measure(changes, &head) ||
	    (bytes = size_with_tombstones(&head) + head.size) > w->limit) {
		recent_reset_timed(w, revision.number, revision.wall_ms);
		return ERR_OK;
	}
	while (recent_extent(w).bytes + bytes > w->limit)
		drop_oldest_revision(w);
	if ((e = revision_draft_share(changes, t, revision, true)) == ERR_OK)
		append_measured(w, &revision, &head, changes->revision);
	return e;
}

enum err recent_record(
    struct recent *w, uint64_t time_ms, uint64_t wall_ms, struct kv_changes *changes, struct table *t)
{
	struct window_revision revision = { .number = w->newest + 1, .time_ms = time_ms, .wall_ms = wall_ms };
	uint64_t last_ms = stamp_of(w, w->newest);

	if (wall_ms != 0 && wall_ms < last_ms && last_ms - wall_ms <= WINDOW_CLOCK_SLACK_MS)
		revision.wall_ms = last_ms;
	if (changes_range_count(changes) > 0)
		return record_shared(w, revision, changes, t);
	record_listed(w, revision, changes);
	return ERR_OK;
}

/* --- reading --- */

uint64_t recent_time_ms(const struct recent *w, uint64_t revision)
{
	return place_at(w, revision)->time_ms;
}

struct window_revision recent_at(const struct recent *w, uint64_t revision)
{
	const struct place *p = place_at(w, revision);

	return (struct window_revision){ revision, p->time_ms, kept_changes(p->kept), p->kept->wall_ms };
}

/* A revision may change a key several times. Its first change holds the record from before the revision. */
enum err recent_find_replaced(
    const struct recent *w, uint64_t revision, struct bytes key, struct bytes *record)
{
	struct window_change c;

	if (kept_find(place_at(w, revision)->kept, key, 0, &c) == NULL)
		return ERR_COMPACTED;
	*record = c.old_record;
	return ERR_OK;
}

enum err recent_find_written(
    const struct recent *w, uint64_t revision, struct bytes key, size_t end, struct bytes *record)
{
	struct window_change next;
	uint32_t later;

	if (kept_find(place_at(w, revision)->kept, key, (uint32_t)end, &next) != NULL) {
		*record = next.old_record;
		return ERR_OK;
	}
	later = *find_link(w, revision, key);
	return later == 0 ? ERR_NOT_FOUND : recent_find_replaced(w, revision + later, key, record);
}

/* Returns the first tombstone at or after (key, revision), or NULL. */
static struct tombstone *seek_tombstone(const struct recent *w, struct bytes key, uint64_t revision)
{
	struct tombstone wanted = { .key = key, .revision = revision };
	struct tombstones tree = w->deleted; /* the library takes no constant tree */

	return RB_NFIND(tombstones, &tree, &wanted);
}

/* If the key was deleted after `revision`, goes back to before the first such deletion. From there back, the chain is
 * unbroken. Returns the revision at which the key had *record. */
static uint64_t undo_deletion(
    const struct recent *w, uint64_t revision, struct bytes key, struct bytes *record)
{
	const struct tombstone *t = seek_tombstone(w, key, revision + 1);
	struct window_change c;

	if (t != NULL && bytes_equal(t->key, key)) {
		kept_find(place_at(w, t->revision)->kept, key, 0, &c);
		*record = c.old_record;
		return t->revision - 1;
	}
	return w->newest;
}

/* Follows the chain of a key back from the revision `writer`, and returns the key's first change after `revision`.
 * 0: the chain is broken, or *undos has reached `undos_most`. */
static uint64_t first_change_after(const struct recent *w, uint64_t revision, struct bytes key,
    uint64_t writer, uint64_t *undos, uint64_t undos_most)
{
	while (++*undos < undos_most) {
		struct window_change c;
		uint64_t earlier;

		if (kept_find(place_at(w, writer)->kept, key, 0, &c) == NULL ||
		    (earlier = writer_of_old(&c)) >= writer)
			return 0;
		if (earlier <= revision)
			return writer;
		writer = earlier;
	}
	return 0;
}

enum err recent_rewind(
    const struct recent *w, uint64_t revision, struct bytes key, struct bytes *record, uint64_t *undos)
{
	uint64_t known = undo_deletion(w, revision, key, record); /* *record is as of this revision */
	uint64_t first;
	struct record r;
	enum err e;

	assert(revision >= w->base && revision <= w->newest);
	if (record->size == 0)
		return ERR_OK;
	if ((e = record_get(*record, &r)) != ERR_OK || r.modify <= revision)
		return e;
	if (r.create > revision) {
		*record = (struct bytes){ NULL, 0 };
		return ERR_OK;
	}
	if (r.modify > known ||
	    (first = first_change_after(w, revision, key, r.modify, undos, UINT64_MAX)) == 0)
		return ERR_COMPACTED;
	return recent_find_replaced(w, first, key, record);
}

uint64_t recent_unchanged_until(
    const struct recent *w, uint64_t revision, struct bytes key, struct bytes record)
{
	uint64_t until = undo_deletion(w, revision, key, &record), undos = 0, first;
	struct record r;

	if (record.size == 0)
		return until;
	if (record_get(record, &r) != ERR_OK || r.modify > until)
		return revision;
	if (r.modify <= revision)
		return until;
	first = first_change_after(w, revision, key, r.modify, &undos, PROBE_UNDOS_MAX);
	return first == 0 ? revision : first - 1;
}

/* Returns the tombstone before `beyond`, or the last of all if `beyond` is NULL. Returns NULL if there is none. */
static struct tombstone *tombstone_before(const struct recent *w, struct tombstone *beyond)
{
	struct tombstones tree = w->deleted;

	return beyond == NULL ? RB_MAX(tombstones, &tree) : RB_PREV(tombstones, &tree, beyond);
}

static struct tombstone *last_tombstone(const struct recent *w, struct range range)
{
	return tombstone_before(w, range.to.size == 0 ? NULL : seek_tombstone(w, range.to, 0));
}

static bool did_exist_at(const struct recent *w, const struct tombstone *t, uint64_t revision)
{
	struct bytes record;

	return t->revision > revision && recent_find_replaced(w, t->revision, t->key, &record) == ERR_OK &&
	       window_was_created_by(record, revision);
}

bool recent_find_deleted(
    const struct recent *w, uint64_t revision, struct range range, bool reverse, struct bytes *key)
{
	struct tombstone *t = reverse ? last_tombstone(w, range) : seek_tombstone(w, range.from, 0);

	for (int skips = 0; t != NULL && range_has(range, t->key); skips++) {
		if (revision == 0 || skips == TOMBSTONE_SKIPS_MAX || did_exist_at(w, t, revision)) {
			*key = t->key;
			return true;
		}
		t = reverse ? RB_PREV(tombstones, NULL, t) : RB_NEXT(tombstones, NULL, t);
	}
	return false;
}

uint64_t recent_last_deletion(const struct recent *w, uint64_t revision, struct bytes key)
{
	const struct tombstone *t = tombstone_before(w, seek_tombstone(w, key, revision + 1));

	return t != NULL && bytes_equal(t->key, key) ? t->revision : 0;
}

int64_t recent_growth(const struct recent *w, uint64_t revision, struct range range, uint64_t *undos)
{
	int64_t growth = 0;

	for (uint64_t later = revision + 1; later <= w->newest; later++) {
		const struct place *p = place_at(w, later);

		if (p->kept->creations > 0 || p->kept->deletions > 0)
			growth += kept_growth(p->kept, range);
		*undos += p->kept->count;
	}
	return growth;
}

uint64_t recent_timed_from(const struct recent *w)
{
	return w->timed_from > w->base ? w->timed_from : w->base;
}

uint64_t recent_wall_ms(const struct recent *w, uint64_t revision)
{
	return revision >= recent_timed_from(w) && revision <= w->newest ? stamp_of(w, revision) : 0;
}

void recent_date_base(struct recent *w, uint64_t wall_ms)
{
	if (wall_ms == 0 || w->base_wall_ms != 0 || w->timed_from != w->base + 1 ||
	    (w->newest > w->base && stamp_of(w, w->base + 1) < wall_ms))
		return;
	w->base_wall_ms = wall_ms;
	w->timed_from = w->base;
}

void recent_blank(struct recent *w, uint64_t revision)
{
	kept_blank(place_at(w, revision)->kept);
}

struct blob *recent_share(const struct recent *w, uint64_t revision)
{
	struct blob *shared = kept_shared(place_at(w, revision)->kept);

	return shared == NULL ? NULL : blob_ref(shared);
}
