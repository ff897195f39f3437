#include "worker/kv/history/fifo.h"

#include <assert.h>
#include <stdlib.h>

#include "common/mem.h"
#include "common/soft_assert.h"

/* Blocks grow with the queue, so that a short one wastes little. */
#define BLOCK_BYTES_MAX ((size_t)256 * 1024)
#define BLOCKS_LEAST 16

struct fifo_block {
	struct fifo_block *next;
	size_t size, pushed, popped;
	_Alignas(8) uint8_t data[];
};

static size_t align_size(size_t size)
{
	return (size + 7) & ~(size_t)7;
}

static void add_block(struct fifo *f, size_t least)
{
	size_t usual = f->bytes / BLOCKS_LEAST < BLOCK_BYTES_MAX ? f->bytes / BLOCKS_LEAST : BLOCK_BYTES_MAX;
	/* A multiple of the object's size, because the next objects tend to be alike. */
	size_t size = (usual / least + 1) * least;
	struct fifo_block *b = xmalloc(sizeof(*b) + size);

	*b = (struct fifo_block){ .size = size };
	if (f->newest == NULL) {
		f->oldest = b;
	} else {
		f->newest->next = b;
		f->bytes += f->newest->size - f->newest->pushed;
	}
	f->newest = b;
}

static void drop_block(struct fifo *f)
{
	struct fifo_block *b = f->oldest;

	f->bytes -= (b == f->newest ? b->pushed : b->size) - b->popped;
	if ((f->oldest = b->next) == NULL)
		f->newest = NULL;
	free(b);
	soft_assert(f->oldest != NULL || f->bytes == 0);
}

void *fifo_push(struct fifo *f, size_t size)
{
	size = align_size(size);
	if (f->newest == NULL || f->newest->size - f->newest->pushed < size)
		add_block(f, size);
	f->bytes += size;
	f->newest->pushed += size;
	return f->newest->data + f->newest->pushed - size;
}

void fifo_pop(struct fifo *f, size_t size)
{
	size = align_size(size);
	f->bytes -= size;
	f->oldest->popped += size;
	assert(f->oldest->popped <= f->oldest->pushed);
	if (f->oldest->popped == f->oldest->pushed)
		drop_block(f);
}

void fifo_clear(struct fifo *f)
{
	while (f->oldest != NULL)
		drop_block(f);
}
