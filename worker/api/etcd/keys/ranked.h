#ifndef WORKER_API_ETCD_KEYS_RANKED_H
#define WORKER_API_ETCD_KEYS_RANKED_H

#include <bsd/sys/tree.h>

#include "worker/kv/format/format.h"

/*
 * The records of a Range that is not sorted by key. Each is put in its place as it comes, so no single call has to sort them all.
 * Begin with zeroed memory.
 */
struct ranked_entry;

struct ranked {
	/* Set this before the first record. The values are not kept then: in a record, `value` has no data, but only its size. */
	bool has_sizes;
	RB_HEAD(ranked_tree, ranked_entry) entries;
	size_t count;
	size_t bytes; /* the memory that they take; that of the first ones stays when they are removed */
	bool has_removed;
	struct buf blocks; /* of struct buf; they have the entries that came before the first removal */
	size_t loose; /* the other entries */
	struct buf scratch;
};

/* Copies the record. It goes behind those that rank alike, so add them in the order of their keys. */
void ranked_add(struct ranked *r, const struct kv_selection *s, const struct kv_record *record);
/* These return NULL if there is none. */
struct ranked_entry *ranked_first(struct ranked *r);
struct ranked_entry *ranked_next(struct ranked_entry *e);
struct ranked_entry *ranked_last(struct ranked *r);
/* Borrows from the entry. */
struct kv_record ranked_record(const struct ranked *r, const struct ranked_entry *e);
void ranked_remove(struct ranked *r, struct ranked_entry *e);
void ranked_free(struct ranked *r);

#endif
