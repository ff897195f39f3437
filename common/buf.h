#ifndef COMMON_BUF_H
#define COMMON_BUF_H

#include <stdarg.h>
#include <stdlib.h>

#include "common/mem.h"

/*
 * A growing buffer of bytes. Zeroed memory is an empty buffer. Clearing keeps the memory, so a buffer can be reused
 * without allocating.
 *
 * Whatever adds bytes or makes space may move the content, and forgets what lies beyond that space. In the sanitizers' builds
 * it does so, even if there is room, so that a stale pointer fails at any size.
 */
struct buf {
	uint8_t *data; /* has one byte more than `cap`, for the NUL of buf_text() */
	size_t size, cap;
#ifdef SANITIZED
	size_t kept; /* it stays in place up to this size */
	size_t large_calls; /* since it was last small */
#endif
};

/*
 * The type of a local buffer that is freed at the end of its block: SCOPED_BUF why = { 0 }. The rules of SCOPED_TEXT apply. It is not
 * wiped, and buf_move() hands its content on.
 */
#define SCOPED_BUF [[gnu::cleanup(buf_free)]] struct buf

/* An empty buffer in somebody else's memory. It must not outgrow that, be read as text, or be freed. */
static inline struct buf buf_over(uint8_t *memory, size_t size);

/* Frees the memory. The buffer is empty and can be used again. */
static inline void buf_free(struct buf *b);
static inline void buf_clear(struct buf *b);
/* Overwrites the content with zeros, because it may be secret. The size stays. */
void buf_wipe(const struct buf *b);
/* Makes space for `size` more bytes, and returns where they go. Doesn't change buf->size. */
static inline uint8_t *buf_reserve(struct buf *b, size_t size);
/* The same without doubling. Until the content outgrows that space, no call moves it. So pointers stay valid, and no copy of a secret
 * is left behind. */
void buf_reserve_exactly(struct buf *b, size_t size);
/* Gives back the memory beyond the content, which must not be empty. */
void buf_shrink(struct buf *b);
/* Appends `size` zero bytes, and returns their position, which is valid until the buffer grows. */
uint8_t *buf_extend(struct buf *b, size_t size);
static inline void buf_append(struct buf *b, struct bytes more);
static inline void buf_append_text(struct buf *b, const char *text);
void buf_printf(struct buf *b, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Appends all of `from`, which is empty afterwards. If `b` is empty they swap their memory, and nothing is copied. */
void buf_move(struct buf *b, struct buf *from);
/* Drops `size` bytes from the front. */
void buf_consume(struct buf *b, size_t size);
/* Borrows; valid until the buffer changes. */
static inline struct bytes buf_bytes(const struct buf *b);
/* The same without the first `at` bytes. */
static inline struct bytes buf_bytes_from(const struct buf *b, size_t at);
/* Adds a NUL that is not counted in `size`, and returns the text; valid until the buffer changes. Never moves the content. */
const char *buf_text(const struct buf *b);

/* --- inline, because each request calls them many times --- */

/* The rare part of buf_reserve(); in the sanitizers' builds, all of it. */
void buf_grow(struct buf *b, size_t size);

static inline struct buf buf_over(uint8_t *memory, size_t size)
{
	struct buf b = { .cap = size };

	b.data = memory;
#ifdef SANITIZED
	b.kept = size;
#endif
	return b;
}

static inline void buf_clear(struct buf *b)
{
	b->size = 0;
}

static inline uint8_t *buf_reserve(struct buf *b, size_t size)
{
#ifdef SANITIZED
	buf_grow(b, size);
#else
	if (b->cap - b->size < size)
		buf_grow(b, size);
#endif
	return b->data + b->size;
}

static inline void buf_append(struct buf *b, struct bytes more)
{
	if (more.size == 0)
		return;
	memcpy(buf_reserve(b, more.size), more.data, more.size);
	b->size += more.size;
}

static inline void buf_append_text(struct buf *b, const char *text)
{
	buf_append(b, bytes_text(text));
}

static inline struct bytes buf_bytes(const struct buf *b)
{
	return bytes_of(b->data, b->size);
}

static inline struct bytes buf_bytes_from(const struct buf *b, size_t at)
{
	return bytes_from(buf_bytes(b), at);
}

static inline void buf_free(struct buf *b)
{
	if (b->data != NULL)
		free(b->data);
	*b = (struct buf){ 0 };
}

#endif
