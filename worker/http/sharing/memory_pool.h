#ifndef WORKER_HTTP_SHARING_MEMORY_POOL_H
#define WORKER_HTTP_SHARING_MEMORY_POOL_H

#include <stdbool.h>

#include "common/fair_queue.h"
#include "common/memory_ledger.h"

/*
 * A number of bytes that the processes of a node share (docs/decisions/0071). A pool only counts; it allocates nothing. Each process
 * writes what it has claimed into its own account in shared memory, and adds up the others. So there is no lock, and the part of
 * a process that dies is free once its account is zeroed.
 *
 * Nobody can take memory back from a slow client. So a client never gets all that is free:
 *
 *   any claim        leaves a third as much free as its client then has, so one client has at most three quarters of the pool
 *   a further one    leaves as much free as its client then has, unless it is small; and it does not pass those that wait
 *
 * A claim is a further one if its client has another in this process. Clients whose claims wait take turns.
 */

#define MEMORY_SMALL_CLAIM_BYTES ((size_t)256 * 1024)

struct memory_pool {
	struct memory_ledger ledger;
	size_t limit; /* the caller may change it; claims beyond it stay */
	struct fair_queue *waiting;
	uint64_t waits; /* how often a claim has begun to wait */
	bool has_freed; /* a claim of this process has shrunk since the last memory_pool_grant() */
};

/* Zeroed memory has no bytes and does not wait. */
struct memory_claim {
	struct memory_pool *pool;
	unsigned client;
	size_t bytes;
	struct fair_item item; /* while it waits; its cost is the bytes that it wants in all */
	void (*granted)(struct memory_claim *c);
};

void memory_pool_init(struct memory_pool *p, struct memory_ledger ledger, size_t limit);
/* No claim may be left. Accepts zeroed memory. */
void memory_pool_fini(struct memory_pool *p);
/* Returns the bytes that all processes have claimed. */
size_t memory_pool_taken(const struct memory_pool *p);
/* Returns what that leaves of the limit. */
size_t memory_pool_unclaimed(const struct memory_pool *p);
/* Returns the largest claim that an empty pool grants. A larger one is treated as if it had this size. */
size_t memory_pool_largest(const struct memory_pool *p);
/* Returns the fewest bytes that a client has whose claim waits, in any process. SIZE_MAX: none waits. */
size_t memory_pool_neediest(const struct memory_pool *p);
/* Grants the waiting claims that fit now. Nothing tells of bytes that another process has freed, so call it regularly. */
void memory_pool_grant(struct memory_pool *p);

static inline bool memory_claim_waits(const struct memory_claim *c)
{
	return c->item.flow != NULL;
}

/* Sets whose claim it is. Does nothing while it has bytes or waits. */
void memory_claim_assign(struct memory_claim *c, struct memory_pool *p, uint64_t flow);
/* Raises an assigned claim to `bytes`, if it has less, and if that needs no wait. */
bool memory_claim_try(struct memory_claim *c, size_t bytes);
/* Returns the bytes to which an assigned claim could rise now, if it were the first of its client. */
size_t memory_claim_most(const struct memory_claim *c);
/* Returns the bytes that the client of an assigned claim has in all processes. */
size_t memory_claim_client_bytes(const struct memory_claim *c);
/* Waits for `bytes`. memory_pool_grant() raises the claim and calls `granted`, which must not change any other claim. */
void memory_claim_wait(struct memory_claim *c, size_t bytes, void (*granted)(struct memory_claim *c));
/* Sets an assigned claim to memory that is in use already, even beyond the limit. */
void memory_claim_set(struct memory_claim *c, size_t bytes);
/* Ends the wait, if there is one. The bytes stay. */
void memory_claim_cancel(struct memory_claim *c);
/* Ends the wait, and frees the bytes. */
void memory_claim_release(struct memory_claim *c);
/* Releases `to`, and gives it the bytes of `from`, which then has none and does not wait. */
void memory_claim_move(struct memory_claim *to, struct memory_claim *from);

#endif
