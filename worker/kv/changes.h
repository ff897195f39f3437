#ifndef WORKER_KV_CHANGES_H
#define WORKER_KV_CHANGES_H

#include <bsd/sys/tree.h>

#include "worker/kv/record.h"
#include "worker/kv/table/deleted_ranges.h"

/*
 * The list of changes as the files of the state machine see it. Keys and records are in one buffer and are named by
 * offset, so that a record is read or built in its final place. A tree sorted by (table, key) finds the latest change
 * of a key.
 *
 * A change takes two steps. changes_begin() finds the old record. The caller then appends the new record to `bytes`, or
 * nothing to delete the key, and calls changes_end(). Without that call nothing changes. Pointers into `bytes` are valid
 * until something is appended.
 *
 * A large delete would take too much memory that way. So beyond its first keys, neighbouring rows make one *deleted range*, and are read
 * from the table again by whoever needs them (docs/decisions/0070). No earlier change of the entry has a key within such a range.
 */
struct change {
	RB_ENTRY(change) node; /* unless it is superseded */
	const struct buf *bytes; /* of its list */
	uint32_t key_at, key_size;
	uint32_t old_at, old_size;
	uint32_t new_at, new_size;
	enum kv_table table;
	bool superseded;
};

/* A deleted range at its place among the changes. */
struct range_change {
	const struct deleted_range *range; /* of TABLE_KEYS */
	size_t position; /* how many listed changes come before it */
	bool has_lifetimes; /* one of its keys has a lease or a time to live */
};

/* Sums over the rows of all deleted ranges. */
struct range_totals {
	uint64_t key_bytes;
	uint64_t row_bytes; /* as this node's table has them */
	uint64_t head_bytes; /* of the records without their values, which is the same on every node */
};

struct kv_changes {
	struct buf bytes;
	struct change *items;
	size_t count, cap;
	RB_HEAD(latest_changes, change) latest; /* of each key */
	uint32_t
	    highest[TABLE_LAST + 1]; /* the item with the last key of each table, counted from 1; 0: none */
	struct buf byline; /* of the entry, encoded; its new versions and its revision get it */
	bool makes_revision;
	bool deletes_key; /* of TABLE_KEYS, listed or not */
	struct change draft; /* between begin and end */
	struct change *before_draft; /* the latest change of its key, or NULL */
	size_t listed_max;
	bool is_fed;
	struct deleted_ranges deleted;
	struct buf ranges; /* a struct range_change for each of those, in the order of the changes */
	struct range_totals totals;
	struct buf tombstones; /* the slots of their keys (tombstones.c) */
	/* The range that changes_delete_next() is extending. It is not among the others yet. */
	struct {
		struct buf first, last;
		uint64_t rows; /* 0: there is none */
		bool has_lifetimes;
	} growing;
	struct blob *revision; /* once they are written, their shared revision (revision_draft.h); or NULL */
};

/* Begins a change. *old borrows the record that it will replace, and is empty if there is none. Returns the table's
 * errors. */
enum err changes_begin(
    struct kv_changes *c, struct table *t, enum kv_table table, struct bytes key, struct bytes *old);
/* The same for a caller that has read the record already. `key` and `old` must not point into the list, unless the list
 * has a change of this key. */
void changes_begin_known(struct kv_changes *c, enum kv_table table, struct bytes key, struct bytes old);
/* Ends a change: the bytes appended since its beginning are the new record. Without any, the key is deleted. Deleting
 * an absent key is no change. */
void changes_end(struct kv_changes *c);

/* Deletes a key of TABLE_KEYS that a forward scan has found, with its row and that row decoded. Call changes_close_range() if the scan
 * passes a key that the entry has deleted before, and when it ends. No other change may come in between. */
void changes_delete_next(
    struct kv_changes *c, struct bytes key, struct bytes row, const struct record *decoded);
void changes_close_range(struct kv_changes *c);
size_t changes_range_count(const struct kv_changes *c);
struct range_change changes_range_at(const struct kv_changes *c, size_t i);

/* Visits all changes in order, until `visit` returns an error. `t` must not have got them yet. `visit` may use it, and must not add
 * changes. */
enum err changes_walk(const struct kv_changes *c, struct table *t, kv_change_visitor visit, void *arg);
/* Visits the listed changes that no later one supersedes, by table and key. */
enum err changes_walk_latest(const struct kv_changes *c, kv_change_visitor visit, void *arg);

/* Has a key or a lock changed? */
bool changes_make_revision(const struct kv_changes *c);
/* Finds the first listed key of a range, or with `reverse` the last. */
bool changes_find_in(
    const struct kv_changes *c, enum kv_table table, struct range range, bool reverse, struct bytes *key);
/* Turns the number of keys that `t` has in a range into the number after the changes. Errors are the table's. */
enum err changes_correct_count(
    const struct kv_changes *c, struct table *t, enum kv_table table, struct range range, uint64_t *count);
/* Turns the record that the table has for a key into the one after the changes. Empty bytes stand for "absent". */
void changes_correct_record(
    const struct kv_changes *c, enum kv_table table, struct bytes key, struct bytes *record);

#endif
