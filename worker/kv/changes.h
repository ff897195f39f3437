#ifndef WORKER_KV_CHANGES_H
#define WORKER_KV_CHANGES_H

#include <bsd/sys/tree.h>

#include "worker/kv/range.h"

/*
 * The list of changes as the files of the state machine see it. Keys and records are in one buffer and are named by
 * offset, so that a record is read or built in its final place. A tree sorted by (table, key) finds the latest change
 * of a key.
 *
 * A change takes two steps. changes_begin() finds the old record. The caller then appends the new record to `bytes`, or
 * nothing to delete the key, and calls changes_end(). Without that call nothing changes. Pointers into `bytes` are valid
 * until something is appended.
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

struct kv_changes {
	struct buf bytes;
	struct change *items;
	size_t count, cap;
	RB_HEAD(latest_changes, change) latest; /* of each key */
	size_t highest; /* the item with the last key in the tree's order, unless count is 0 */
	bool makes_revision;
	struct change draft; /* between begin and end */
	struct change *before_draft; /* the latest change of its key, or NULL */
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

/* Has a key or a lock changed? */
bool changes_make_revision(const struct kv_changes *c);
/* Finds the first changed key of a range, or with `reverse` the last. */
bool changes_find_in(
    const struct kv_changes *c, enum kv_table table, struct range range, bool reverse, struct bytes *key);
/* Returns by how many keys the changes let a range grow. */
int64_t changes_growth(const struct kv_changes *c, enum kv_table table, struct range range);
/* Gets the latest change of a key. False if there is none. */
bool changes_find(const struct kv_changes *c, enum kv_table table, struct bytes key, struct kv_change *out);

#endif
