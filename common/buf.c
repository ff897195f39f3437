#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"

void buf_grow(struct buf *b, size_t size)
{
	size_t cap = b->cap < 64 ? 64 : b->cap;

	assert(size <= SIZE_MAX / 2 - b->size);
	while (cap - b->size < size)
		cap *= 2;
	b->data = xrealloc(b->data, cap);
	b->cap = cap;
}

void buf_reserve_exactly(struct buf *b, size_t size)
{
	if (b->cap - b->size >= size)
		return;
	assert(size <= SIZE_MAX / 2 - b->size);
	b->cap = b->size + size;
	b->data = xrealloc(b->data, b->cap);
}

void buf_shrink(struct buf *b)
{
	assert(b->size > 0);
	b->cap = b->size;
	b->data = xrealloc(b->data, b->cap);
}

uint8_t *buf_extend(struct buf *b, size_t size)
{
	uint8_t *at = buf_reserve(b, size);

	if (size > 0)
		memset(at, 0, size);
	b->size += size;
	return at;
}

void buf_printf(struct buf *b, const char *format, ...)
{
	va_list ap, again;
	int size;

	va_start(ap, format);
	va_copy(again, ap);
	size = vsnprintf(NULL, 0, format, ap);
	va_end(ap);
	assert(size >= 0);
	vsnprintf((char *)buf_reserve(b, (size_t)size + 1), (size_t)size + 1, format, again);
	va_end(again);
	b->size += (size_t)size;
}

void buf_move(struct buf *b, struct buf *from)
{
	const struct buf before = *b;

	if (before.size == 0) {
		*b = *from;
		*from = before;
	} else {
		buf_append(b, buf_bytes(from));
		buf_clear(from);
	}
}

void buf_consume(struct buf *b, size_t size)
{
	assert(size <= b->size);
	if (size == 0)
		return;
	b->size -= size;
	if (b->size > 0)
		memmove(b->data, b->data + size, b->size);
}

const char *buf_text(struct buf *b)
{
	*buf_reserve(b, 1) = '\0';
	return (const char *)b->data;
}
