#ifndef WORKER_HTTP_SHARING_MEMORY_POOL_H
#define WORKER_HTTP_SHARING_MEMORY_POOL_H

#include "common/fair_queue.h"
#include "common/limits/memory_board.h"

/*
 * A number of bytes that the processes of a node share (docs/decisions/0071). A pool only counts; it allocates nothing. Each process
 * writes the sum of its *allotments* into its own slot in shared memory, and adds up the others. So there is no lock, and the part of
 * a process that dies is free once its slot is zeroed.
 *
 * Nobody can take memory back from a slow client. So a client never gets all that is free:
 *
 *   any allotment    leaves a third as much free as its client then has, so one client has at most three quarters of the pool
 *   a further one    leaves as much free as its client then has, unless it is small; and it does not pass those that wait
 *
 * An allotment is a further one if its client has another in this process. Clients whose allotments wait take turns.
 */

#define MEMORY_SMALL_ALLOTMENT_BYTES ((size_t)256 * 1024)

struct memory_pool {
	struct memory_board board;
	size_t limit; /* the caller may change it; allotments beyond it stay */
	struct fair_queue *waiting;
	uint64_t waits; /* how often an allotment has begun to wait */
	bool has_freed; /* an allotment of this process has shrunk since the last memory_pool_grant() */
};

/* Zeroed memory has no bytes and does not wait. */
struct memory_allotment {
	struct memory_pool *pool;
	unsigned client;
	size_t bytes;
	struct fair_item item; /* while it waits; its cost is the bytes that it wants in all */
	void (*granted)(struct memory_allotment *a);
};

void memory_pool_init(struct memory_pool *p, struct memory_board board, size_t limit);
/* No allotment may be left. Accepts zeroed memory. */
void memory_pool_fini(struct memory_pool *p);
/* Returns the bytes of the allotments of all processes. */
size_t memory_pool_taken(const struct memory_pool *p);
/* Returns what that leaves of the limit. */
size_t memory_pool_left(const struct memory_pool *p);
/* Returns the largest allotment that an empty pool grants. A larger one is treated as if it had this size. */
size_t memory_pool_largest(const struct memory_pool *p);
/* Returns the fewest bytes that a client has whose allotment waits, in any process. SIZE_MAX: none waits. */
size_t memory_pool_neediest(const struct memory_pool *p);
/* Grants the waiting allotments that fit now. Nothing tells of bytes that another process has freed, so call it regularly. */
void memory_pool_grant(struct memory_pool *p);

static inline bool memory_allotment_waits(const struct memory_allotment *a)
{
	return a->item.flow != NULL;
}

/* Sets whose allotment it is. Does nothing while it has bytes or waits. */
void memory_allotment_assign(struct memory_allotment *a, struct memory_pool *p, uint64_t flow);
/* Raises an assigned allotment to `bytes`, if it has less, and if that needs no wait. */
bool memory_allotment_try(struct memory_allotment *a, size_t bytes);
/* Returns the bytes to which an assigned allotment could rise now, if it were the first of its client. */
size_t memory_allotment_most(const struct memory_allotment *a);
/* Returns the bytes that the client of an assigned allotment has in all processes. */
size_t memory_allotment_client_bytes(const struct memory_allotment *a);
/* Waits for `bytes`. memory_pool_grant() raises the allotment and calls `granted`, which must not change any other allotment. */
void memory_allotment_wait(
    struct memory_allotment *a, size_t bytes, void (*granted)(struct memory_allotment *a));
/* Sets an assigned allotment to memory that is in use already, even beyond the limit. */
void memory_allotment_set(struct memory_allotment *a, size_t bytes);
/* Ends the wait, if there is one. The bytes stay. */
void memory_allotment_cancel(struct memory_allotment *a);
/* Ends the wait, and frees the bytes. */
void memory_allotment_release(struct memory_allotment *a);
/* Releases `to`, and gives it the bytes of `from`, which then has none and does not wait. */
void memory_allotment_move(struct memory_allotment *to, struct memory_allotment *from);

#endif
