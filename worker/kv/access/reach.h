#ifndef WORKER_KV_ACCESS_REACH_H
#define WORKER_KV_ACCESS_REACH_H

#include "worker/kv/access/coverage.h"

/*
 * The *reach* of a principal: the keys and lock names that its own grants and those of its roles cover together.
 *
 * A role's grants are kept once, and its holders point to them. So memory grows with what is stored, and never with principals
 * times grants. Most questions go to each of these sources in turn. The others need their union, which a cache of limited size keeps.
 * No answer depends on that cache. But questions change it, so only one thread at a time may ask.
 */
struct reach;
/* All of those that belong to one list of principals. */
struct reaches;

/* The unions take no more than this, unless those of a single principal do. */
#define REACH_UNION_BYTES_MAX ((size_t)8 * 1024 * 1024)

struct reaches *reaches_new(void);
/* Every reach must be freed, and every role deleted. */
void reaches_free(struct reaches *all);
/* Borrows the role until the next call with its name. NULL deletes it. */
void reaches_set_role(struct reaches *all, struct bytes name, const struct kv_principal *role);
size_t reaches_count_holders(const struct reaches *all, struct bytes role);
/* Visits the principals that have this role, in an order that differs from node to node. */
void reaches_visit_holders(const struct reaches *all, struct bytes role,
    void (*visit)(void *arg, const struct kv_principal *holder), void *arg);
/* The memory of the unions, and that of all other ranges. */
size_t reaches_bytes(const struct reaches *all);

/* Borrows the principal. Its roles need not exist. */
struct reach *reach_new(struct reaches *all, const struct kv_principal *holder);
void reach_free(struct reach *reach);

/* The index of the last change of the principal, or of one of its roles. */
uint64_t reach_written(const struct reach *reach);
/* Appends its own grants, and then those of its roles. Stops early once the buffer has more than `bytes_most`. */
void reach_put_grants(const struct reach *reach, size_t bytes_most, struct buf *to);

/* These ask about the grants that give one of the `rights`. Whoever may ask for a lock learns who holds it, and so may read it. */
bool reach_has_some(struct reach *reach, enum kv_realm realm, unsigned rights);
bool reach_has_key(struct reach *reach, enum kv_realm realm, unsigned rights, struct bytes key);
bool reach_has_any(struct reach *reach, enum kv_realm realm, unsigned rights, struct range range);
bool reach_has_all(struct reach *reach, enum kv_realm realm, unsigned rights, struct range range);
/* Returns one range for each covered part of `range`. The first and the last may extend beyond it, so intersect them with it.
 * Borrowed until the principals change, or another reach is asked. */
struct coverage reach_within(struct reach *reach, enum kv_realm realm, unsigned rights, struct range range);

#endif
