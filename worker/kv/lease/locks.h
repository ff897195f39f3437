#ifndef WORKER_KV_LEASE_LOCKS_H
#define WORKER_KV_LEASE_LOCKS_H

#include "worker/kv/lease/rows.h"

/*
 * Who holds a lock, and who waits for it. A lease that does either has a *claim*, and `at` below is the ROW_CLAIM. The
 * holder is also in TABLE_LOCKS, and each waiter has a ROW_WAITER.
 */

/* The value is borrowed until the next read or change. */
bool claim_read(struct run *r, struct row at, struct claim_record *out);
/* Writes a claim, which may borrow from a read. Restarts its lease if that was made for the lock, and so confirms a grant. */
void claim_write(struct run *r, struct row at, const struct claim_record *claim);
/* Has it got the lock from the line, while its lease is still as short as a waiter's? Its client must not be told yet. */
bool claim_is_unconfirmed(const struct claim_record *claim, const struct lease_record *lease);
/* Releases the lock, or stops waiting for it. `unclean`: the lock stays free for the claim's delay. Returns true if the
 * lease was made for this lock; it is not ended here. */
bool claim_drop(struct run *r, struct row at, bool unclean);

/* Is the lock neither held nor delayed? There may still be waiters, until locks_hand_over(). */
bool lock_is_vacant(struct run *r, struct bytes name);
/* Grants a vacant lock. The claim may borrow from a read. */
void lock_grant(struct run *r, struct row at, struct claim_record claim);
void lock_end_delay(struct run *r, struct bytes name);

/* Call it after the last step. Grants each lock that has become vacant to its first waiter. Not earlier, because a later
 * step may end that waiter's lease, and the next waiter would get the same token. */
void locks_hand_over(struct run *r);

/* Appends the ids of the leases that have got a lock or lost a claim by these changes, each as a wire u64. */
void locks_list_affected(const struct kv_changes *changes, struct buf *leases);

#endif
