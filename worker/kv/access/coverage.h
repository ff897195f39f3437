#ifndef WORKER_KV_ACCESS_COVERAGE_H
#define WORKER_KV_ACCESS_COVERAGE_H

#include "worker/kv/table/range.h"

/* The keys or lock names for which a principal has one right: ranges in order, with a gap between any two. */
struct coverage {
	struct range *ranges;
	size_t count;
	struct buf ends; /* the ranges borrow from it, and from the grants */
};

/* The result borrows from the grant and from `room`. */
struct range coverage_range_of(const struct kv_grant *g, struct buf *room);
/* Joins the encoded grants that give one of these rights in this realm. Borrows the grants. */
struct coverage coverage_of(struct bytes grants, enum kv_realm realm, unsigned rights);
/* Borrows from what the two borrow from, and from their `ends`. */
struct coverage coverage_join(const struct coverage *a, const struct coverage *b);
void coverage_free(struct coverage *c);

bool coverage_has_key(const struct coverage *c, struct bytes key);
bool coverage_has_all(const struct coverage *c, struct range range);
/* Returns the ranges that have a key of `range`. They are borrowed, so do not free the result. */
struct coverage coverage_within(const struct coverage *c, struct range range);

#endif
