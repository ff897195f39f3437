#ifndef WORKER_KV_HISTORY_FIFO_H
#define WORKER_KV_HISTORY_FIFO_H

#include <stddef.h>

/*
 * Memory for objects that are freed in the order of their allocation. They lie side by side in large blocks. So millions
 * of small objects cost no more than their size, and leave no holes in the heap. Zeroed memory is an empty queue.
 */
struct fifo {
	struct fifo_block *oldest, *newest;
	size_t bytes; /* of all objects, and the unused space between them */
};

/* Returns uninitialized memory, aligned to 8 bytes. */
void *fifo_push(struct fifo *f, size_t size);
/* Frees the oldest object, which must have this size. */
void fifo_pop(struct fifo *f, size_t size);
/* Frees all objects. */
void fifo_clear(struct fifo *f);

#endif
