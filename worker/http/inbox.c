#include "worker/http/inbox.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

/* Not realloc(), which would free the old bytes as they are. */
static void move_inbox(struct inbox *in, size_t cap)
{
	struct inbox moved = { .memory = xmalloc(cap), .size = in->size, .cap = cap };

	if (in->size > 0)
		memcpy(moved.memory, in->memory + in->start, in->size);
	inbox_drop(in, in->size);
	*in = moved;
}

void inbox_add(struct inbox *in, struct bytes more)
{
	assert(more.size > 0);
	if (in->cap - in->start - in->size < more.size)
		move_inbox(in, in->size + (more.size > in->size ? more.size : in->size));
	memcpy(in->memory + in->start + in->size, more.data, more.size);
	in->size += more.size;
}

void inbox_drop(struct inbox *in, size_t size)
{
	assert(size <= in->size);
	if (size == 0)
		return;
	explicit_bzero(in->memory + in->start, size);
	in->start += size;
	in->size -= size;
	if (in->size == 0) {
		free(in->memory);
		*in = (struct inbox){ 0 };
	}
}

struct bytes inbox_bytes(const struct inbox *in)
{
	return in->size > 0 ? bytes_of(in->memory + in->start, in->size) : (struct bytes){ 0 };
}
