#ifndef WORKER_API_ETCD_KEYS_RANKED_H
#define WORKER_API_ETCD_KEYS_RANKED_H

#include "worker/kv/format.h"

/* The records of a Range that is not sorted by key. With a limit, only about that many are kept. Begin with zeroed memory. */
struct ranked {
	/* Set this before the first record. The values are not kept then: in a record, `value` has no data, but only its size. */
	bool has_sizes;
	struct buf records; /* encoded; those that rank alike are in the order of their keys */
	size_t count;
	struct kv_ranked *order; /* after ranked_sort(); borrows from `records` */
};

/* Add the records in the order of their keys. */
void ranked_add(struct ranked *r, const struct kv_record *record);
/* Drops the records beyond the limit, if enough of them have gathered. */
void ranked_trim(struct ranked *r, const struct kv_selection *s, uint64_t limit);
/* Call it after the last record. `count` is at most the limit afterwards. */
void ranked_sort(struct ranked *r, const struct kv_selection *s, uint64_t limit);
/* Borrows the record at this place of the order, from 0. */
struct kv_record ranked_get(const struct ranked *r, size_t place);
/* Returns the memory that it takes while it is sorted, and while the records with their values are copied into a response. */
size_t ranked_bytes(const struct ranked *r);
void ranked_free(struct ranked *r);

#endif
