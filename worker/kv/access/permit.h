#ifndef WORKER_KV_ACCESS_PERMIT_H
#define WORKER_KV_ACCESS_PERMIT_H

#include "worker/kv/access/identify.h"

/*
 * What a caller may do (docs/decisions/0034). The checks here need no table, so the loop can make them too. Each returns ERR_OK
 * or a refusal: ERR_UNAUTHENTICATED for an unknown or anonymous caller, else ERR_FORBIDDEN.
 */
struct permit {
	/* The principal whose grants set the limits; borrowed. NULL: there are none, because access control is off, or the caller
	 * is an admin or a node. */
	const struct principal *limited;
	/* A refusal replaces its content by what the caller lacks, such as "write app/x" or "admin". It is printable ASCII, and
	 * empty if the caller is unknown. Borrowed. */
	struct buf *needs;
	bool is_strict; /* CLUSTER_STRICT_RIGHTS limits this caller */
	bool hides_authors; /* it gets bylines without their names */
};

/* Fails if the principal has been deleted, or has a later generation. */
enum err permit_for(
    const struct principals *all, struct kv_caller caller, struct buf *needs, struct permit *out);

/* Fails for an unknown token. */
enum err permit_for_credential(
    const struct principals *all, struct bytes credential, struct buf *needs, struct permit *out);

/* Checks both branches of a checked txn, at all depths. A list or a count needs a grant for some of its range, or with `whole`
 * for all of it. */
enum err permit_txn(const struct permit *p, struct bytes txn, bool whole);
enum err permit_watch(const struct permit *p, const struct kv_watch *watch);
bool permit_reads_all(const struct permit *p, enum kv_realm realm, struct range range);
/* As reach_within(), for what the caller may read. */
struct coverage permit_readable_parts(const struct permit *p, enum kv_realm realm, struct range range);
/* Appends a kv_keys for each part of the watch's first range that the caller may read; nothing if the caller has no limits. */
void permit_readable(const struct permit *p, const struct kv_watch *watch, struct buf *parts);
enum err permit_admin(const struct permit *p);
/* The status is for every principal, but for the anonymous one only if it has a grant. */
enum err permit_status(const struct permit *p);
/* May it use leases at all? permit_txn() leaves this to a step with KV_IF_PUBLIC. */
enum err permit_leases(const struct permit *p);
enum err permit_lease(const struct permit *p, uint64_t owner);
/* `hidden` counts the keys of a lease for which the caller has no right. */
enum err permit_lease_keys(const struct permit *p, uint64_t hidden);

/* May this caller get a lock for which it has asked earlier? */
bool permit_keeps_waiter(const struct principals *all, struct kv_caller caller, struct bytes lock);
bool permit_is_refusal(enum err e);
/* Appends a refusal as a kv_result. */
void permit_put_refusal(const struct permit *p, enum err e, uint64_t revision, struct buf *result);

#endif
