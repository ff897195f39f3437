#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/buf.h"

#define CAP_LEAST 64

static void set_buf_cap(struct buf *b, size_t cap)
{
	b->data = xrealloc(b->data, cap + 1);
	b->cap = cap;
}

#ifdef SANITIZED

/* Moving at each call would make the filling of a large buffer quadratic. So after this many calls, it copies only that much for each. */
#define LARGE_BYTES 4096
#define LARGE_CALLS_MOVED 64
#define HUGE_BYTES ((size_t)2 << 20) /* a call counts once more for each such part */
#define COPIED_BYTES_EACH_CALL 256

static bool must_buf_move(struct buf *b, size_t size)
{
	if (b->data == NULL || b->size + size <= b->kept)
		return false;
	b->large_calls =
	    b->size + size <= LARGE_BYTES ? 0 : b->large_calls + 1 + ((b->size + size) / HUGE_BYTES);
	return b->large_calls <= LARGE_CALLS_MOVED ||
	       b->large_calls % ((b->size + size) / COPIED_BYTES_EACH_CALL) == 0;
}

/* Unlike a real growth, this leaves no copy behind for the tests that search the memory for secrets. */
static void move_buf(struct buf *b, size_t cap, size_t copied)
{
	uint8_t *moved = memcpy(xmalloc(cap + 1), b->data, copied);

	explicit_bzero(b->data, copied);
	free(b->data);
	b->data = moved;
	b->cap = cap;
}

#endif

static size_t double_cap_up_to(size_t cap, size_t needed)
{
	for (cap = cap < CAP_LEAST ? CAP_LEAST : cap; cap < needed;)
		cap *= 2;
	return cap;
}

void buf_grow(struct buf *b, size_t size)
{
	assert(size <= SIZE_MAX / 2 - b->size);
#ifdef SANITIZED
	if (b->cap - b->size >= size) {
		/* It shrinks too, so that a large buffer with little content is cheap to move. */
		if (must_buf_move(b, size))
			move_buf(b, double_cap_up_to(0, b->size + size), b->size + size);
		return;
	}
#endif
	set_buf_cap(b, double_cap_up_to(b->cap, b->size + size));
}

void buf_reserve_exactly(struct buf *b, size_t size)
{
	assert(size <= SIZE_MAX / 2 - b->size);
	if (b->cap - b->size < size)
		set_buf_cap(b, b->size + size);
#ifdef SANITIZED
	else if (must_buf_move(b, size))
		move_buf(b, b->size + size, b->size + size);
	b->kept = b->kept > b->size + size ? b->kept : b->size + size;
#endif
}

void buf_wipe(const struct buf *b)
{
	if (b->size > 0)
		explicit_bzero(b->data, b->size);
}

void buf_shrink(struct buf *b)
{
	assert(b->size > 0);
	set_buf_cap(b, b->size);
#ifdef SANITIZED
	b->kept = 0;
#endif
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

const char *buf_text(const struct buf *b)
{
	if (b->data == NULL)
		return "";
	b->data[b->size] = '\0';
	return (const char *)b->data;
}
