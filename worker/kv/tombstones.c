#include "worker/kv/tombstones.h"

#include <string.h>

#include "worker/kv/hash.h"
#include "worker/kv/txn/slice.h"

/* These decide which rows a deletion writes. So like TOMBSTONE_SLOTS, they can change only with a feature level. */
#define ROWS_OF_BYTE 16
#define FOLDER_LEVELS (TOMBSTONE_LEVELS - 1)

/* The slots of some keys in one row. */
struct tombstone_place {
	uint8_t row[2]; /* the row's key: the first byte of the keys, and a hash below ROWS_OF_BYTE */
	/* A bit for each slot of the level. If a level has none, neither has any later one. */
	uint32_t slots[TOMBSTONE_LEVELS];
};

/* A slash at the very beginning ends no folder. Returns 0 if none ends after `from` bytes. */
static size_t end_of_next_folder(struct bytes key, size_t from)
{
	size_t start = from > 0 ? from : 1;
	const uint8_t *slash = start < key.size ? memchr(key.data + start, '/', key.size - start) : NULL;

	return slash == NULL ? 0 : (size_t)(slash - key.data) + 1;
}

/* With `whole`, `key` is a complete key and gets a slot on every level: where it has no further folder, the whole key is hashed.
 * Otherwise it is a prefix, and gets slots only for the folders that end within it. */
static struct tombstone_place place_of_key(struct bytes key, bool whole)
{
	struct tombstone_place place = { .row = { key.data[0] } };
	struct kv_hash hash = { 0 };
	size_t end = 0;

	for (size_t level = 0; level < TOMBSTONE_LEVELS; level++) {
		size_t hashed = end;

		end = level < FOLDER_LEVELS ? end_of_next_folder(key, end) : 0;
		if (end == 0 && !whole)
			break;
		end = end == 0 ? key.size : end;
		if (end != hashed)
			hash = hash_bytes(bytes_of(key.data, end));
		place.slots[level] = UINT32_C(1) << (hash.low % TOMBSTONE_SLOTS);
		if (level == 0)
			place.row[1] = (uint8_t)(hash.high % ROWS_OF_BYTE);
	}
	return place;
}

/* --- writing --- */

/* Returns the index of the first of these sorted places whose row is not below that of `sought`. */
static size_t seek_place(
    const struct tombstone_place *places, size_t count, const struct tombstone_place *sought)
{
	size_t low = 0, high = count;

	while (low < high) {
		size_t middle = low + (high - low) / 2;

		if (memcmp(places[middle].row, sought->row, sizeof(sought->row)) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

/* Adds the slots of a deleted key to a sorted list, which has one place for each row. */
static void note_deleted_place(struct buf *list, struct bytes key)
{
	size_t count = list->size / sizeof(struct tombstone_place), at;
	struct tombstone_place place = place_of_key(key, true), *places;

	buf_reserve(list, sizeof(place));
	places = (struct tombstone_place *)list->data;
	at = seek_place(places, count, &place);
	if (at == count || memcmp(places[at].row, place.row, sizeof(place.row)) != 0) {
		memmove(places + at + 1, places + at, (count - at) * sizeof(place));
		places[at] = place;
		list->size += sizeof(place);
	}
	for (size_t level = 0; level < TOMBSTONE_LEVELS; level++)
		places[at].slots[level] |= place.slots[level];
}

void tombstones_note_unlisted(struct run *r, struct bytes key)
{
	note_deleted_place(&r->changes->tombstones, key);
}

/* Writes the revision into the slots of a place. It bypasses the view, so that tombstones count against no limit of the txn. */
static void raise_tombstones(struct run *r, const struct tombstone_place *place)
{
	struct tombstone_record record = { 0 };
	struct bytes key = bytes_of(place->row, sizeof(place->row)), old;

	if (!run_ok(r, changes_begin(r->changes, r->kv->table, TABLE_TOMBSTONES, key, &old)) ||
	    (old.size > 0 && !run_ok(r, tombstone_record_get(old, &record))))
		return;
	for (size_t level = 0; level < TOMBSTONE_LEVELS; level++)
		for (size_t slot = 0; slot < TOMBSTONE_SLOTS; slot++)
			if ((place->slots[level] >> slot & 1) != 0)
				record.revisions[level][slot] = r->revision;
	tombstone_record_put(&r->changes->bytes, &record);
	changes_end(r->changes);
}

void tombstones_follow(struct run *r)
{
	struct buf list = { 0 };

	if (r->changes == NULL || r->kv->meta.level < FEATURE_LEVEL_SESSIONS)
		return;
	buf_append(&list, buf_bytes(&r->changes->tombstones));
	for (size_t i = 0; r->changes->deletes_key && i < kv_changes_count(r->changes); i++) {
		const struct kv_change c = kv_changes_at(r->changes, i);

		if (c.table == TABLE_KEYS && c.new_record.size == 0)
			note_deleted_place(&list, c.key);
	}
	for (size_t at = 0; at < list.size; at += sizeof(struct tombstone_place))
		raise_tombstones(r, (const struct tombstone_place *)(list.data + at));
	buf_free(&list);
}

/* --- reading --- */

static uint64_t later_revision(uint64_t a, uint64_t b)
{
	return a > b ? a : b;
}

/* On each level, the highest of the place's slots is an upper bound for its last deletion. Returns the lowest of these bounds. */
static uint64_t read_tombstones(struct run *r, const struct tombstone_place *place)
{
	struct tombstone_record record;
	uint64_t lowest = UINT64_MAX;
	struct bytes encoded;

	if (!run_read(r, TABLE_TOMBSTONES, bytes_of(place->row, sizeof(place->row)), &encoded) ||
	    !run_ok(r, tombstone_record_get(encoded, &record)))
		return 1;
	for (size_t level = 0; level < TOMBSTONE_LEVELS && place->slots[level] != 0; level++) {
		uint64_t highest = 1;

		for (size_t slot = 0; slot < TOMBSTONE_SLOTS; slot++)
			if ((place->slots[level] >> slot & 1) != 0)
				highest = later_revision(highest, record.revisions[level][slot]);
		lowest = highest < lowest ? highest : lowest;
	}
	return lowest;
}

uint64_t tombstones_of_key(struct run *r, struct bytes key)
{
	struct tombstone_place place = place_of_key(key, true);

	return read_tombstones(r, &place);
}

/* The prefix is not empty. */
static uint64_t tombstones_of_prefix(struct run *r, struct bytes prefix)
{
	struct tombstone_place place = place_of_key(prefix, false);
	uint64_t highest = 1;

	if (place.slots[0] != 0)
		return read_tombstones(r, &place);
	/* The prefix ends within the first folder, so its keys may be in any row of their first byte. */
	place.slots[0] = UINT32_MAX;
	for (; place.row[1] < ROWS_OF_BYTE; place.row[1]++)
		highest = later_revision(highest, read_tombstones(r, &place));
	return highest;
}

struct change_search {
	struct run *run;
	uint32_t keys_left;
	uint64_t revision;
	size_t piece; /* the range of the caller's grants that is being searched */
};

static bool on_changed_key(void *arg, struct bytes key, struct bytes row)
{
	struct change_search *s = arg;
	struct run *r = s->run;
	struct record record;

	(void)key;
	/* With too many keys, the answer is the present revision. No later answer is lower: only a deletion can bring the keys below
	 * the limit again, and its tombstone is newer. */
	if (s->keys_left == 0) {
		s->revision = r->revision;
		return false;
	}
	s->keys_left--;
	if (!run_ok(r, record_get(row, &record)))
		return false;
	/* The value was not read. */
	r->view->scanned_bytes -= record.value_size;
	s->revision = later_revision(s->revision, record.modify);
	return run_ok(r, budget_visit(&r->budget, r->kv));
}

static void search_readable_keys(struct change_search *s, struct range all)
{
	struct run *r = s->run;
	const struct coverage c = permit_readable_parts(&r->permit, REALM_KEYS, all);
	struct range piece;

	for (; s->piece < c.count; s->piece++)
		if (range_intersect(c.ranges[s->piece], all, &piece) &&
		    !((slice_is_resuming(r) || run_ok(r, budget_visit(&r->budget, r->kv))) &&
			run_ok(r, slice_scan(r, piece, false, on_changed_key, s))))
			return;
}

enum err step_last_change(struct run *r, const struct kv_step *s, struct kv_step_result *result)
{
	struct change_search search = { r, s->limit, r->revision, 0 };

	/* Tombstones have no past. One that is later than the read allows only its own revision as an answer. */
	if (!slice_resume(r, &search, sizeof(search)) && s->key.size > 0 &&
	    (search.revision = tombstones_of_prefix(r, s->key)) > r->revision)
		search.revision = r->revision;
	search.run = r;
	if (s->key.size > 0 && s->limit > 0)
		search_readable_keys(&search, range_of(SCOPE_PREFIX, s->key, s->to, &r->kv->range_end));
	result->last_change = later_revision(search.revision, r->kv->meta.moved);
	return slice_pause(r, r->error, bytes_of(&search, sizeof(search)));
}
