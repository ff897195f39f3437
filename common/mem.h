#ifndef COMMON_MEM_H
#define COMMON_MEM_H

#include <stdatomic.h>
#include <stdckdint.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/*
 * Memory. There are no out-of-memory paths: if an allocation fails, the process ends.
 *
 * There are two kinds of byte strings. A `struct bytes` is borrowed: it points to memory that belongs to somebody
 * else, and the function that returns it says until when it is valid. A `struct blob` is constant and
 * reference-counted: a client's value is copied once into a blob, which log, peers and state share. The counter is
 * atomic, so threads may share a blob.
 */

void *xmalloc(size_t size);
void *xcalloc(size_t count, size_t size);
void *xrealloc(void *old, size_t size);
/* For an array of `count` elements. An overflow of the product ends the process. */
void *xreallocarray(void *old, size_t count, size_t size);
char *xstrdup(const char *text);
/* Formats into new memory, which the caller frees. */
char *xasprintf(const char *format, ...) __attribute__((format(printf, 1, 2)));

/*
 * The type of a local `char *` that is freed at the end of its block: SCOPED_TEXT path = xasprintf(...). It needs an initializer,
 * which may be NULL. No goto or case may jump past it, and nobody may keep or return the pointer.
 */
#define SCOPED_TEXT [[gnu::cleanup(free_scoped_text)]] typeof(char *)

struct bytes {
	const uint8_t *data;
	size_t size;
};

/* Borrows the text without its NUL. */
static inline struct bytes bytes_text(const char *text);
/* Borrows `size` bytes at `data`. */
static inline struct bytes bytes_of(const void *data, size_t size);
static inline bool bytes_equal(struct bytes a, struct bytes b);
/* Compares unsigned bytes; a prefix comes first. Returns <0, 0 or >0. */
static inline int bytes_compare(struct bytes a, struct bytes b);
static inline bool bytes_begins(struct bytes whole, struct bytes prefix);
static inline bool bytes_ends(struct bytes whole, struct bytes suffix);
static inline bool bytes_has(struct bytes b, uint8_t byte);
bool bytes_contain(struct bytes whole, struct bytes part);
/* Returns a copy with a NUL, which the caller frees. */
char *bytes_dup_text(struct bytes b);

/* Slices. They borrow from their argument. The caller makes sure that each position and size lies within it. */

/* Returns all but the first `at` bytes. */
static inline struct bytes bytes_from(struct bytes b, size_t at);
/* Returns the bytes from `begin` up to, but without, `end`. */
static inline struct bytes bytes_between(struct bytes b, size_t begin, size_t end);
/* Returns the bytes before the first `mark`, or all if there is none. */
static inline struct bytes bytes_before(struct bytes b, uint8_t mark);
/* Removes `size` bytes from the front of *rest, and returns them. */
static inline struct bytes bytes_take(struct bytes *rest, size_t size);
/* Removes bytes_before() from the front of *rest, and returns it. The mark is removed too. */
static inline struct bytes bytes_cut(struct bytes *rest, uint8_t mark);
/* Removes the prefix from *rest. Returns false if it does not begin so. */
static inline bool bytes_skip(struct bytes *rest, struct bytes prefix);

struct blob {
	atomic_uint refs;
	size_t size;
	uint8_t data[];
};

/* Copies `from` into a new blob. The caller owns the only reference. */
struct blob *blob_new(struct bytes from);
/* A new blob of `size` bytes, which the caller must fill before sharing it. */
struct blob *blob_alloc(size_t size);
static inline struct blob *blob_ref(struct blob *b);
/* Accepts NULL. */
void blob_unref(struct blob *b);
/* Borrows; valid until the last reference is dropped. NULL gives empty bytes. */
static inline struct bytes blob_bytes(const struct blob *b);

/* --- inline, because each request calls them many times --- */

static inline void free_scoped_text(char *const *text)
{
	free(*text);
}

static inline struct bytes bytes_of(const void *data, size_t size)
{
	return (struct bytes){ data, size };
}

static inline struct bytes bytes_text(const char *text)
{
	return bytes_of(text, strlen(text));
}

static inline bool bytes_equal(struct bytes a, struct bytes b)
{
	return a.size == b.size && (a.size == 0 || memcmp(a.data, b.data, a.size) == 0);
}

static inline int bytes_compare(struct bytes a, struct bytes b)
{
	size_t least = a.size < b.size ? a.size : b.size;
	int order = least == 0 ? 0 : memcmp(a.data, b.data, least);

	if (order != 0)
		return order;
	return (a.size > b.size) - (a.size < b.size);
}

static inline bool bytes_begins(struct bytes whole, struct bytes prefix)
{
	return whole.size >= prefix.size && bytes_equal(bytes_of(whole.data, prefix.size), prefix);
}

static inline bool bytes_ends(struct bytes whole, struct bytes suffix)
{
	return whole.size >= suffix.size && bytes_equal(bytes_from(whole, whole.size - suffix.size), suffix);
}

static inline bool bytes_has(struct bytes b, uint8_t byte)
{
	return b.size > 0 && memchr(b.data, byte, b.size) != NULL;
}

static inline struct bytes bytes_from(struct bytes b, size_t at)
{
	return bytes_of(b.data + at, b.size - at);
}

static inline struct bytes bytes_between(struct bytes b, size_t begin, size_t end)
{
	return bytes_of(b.data + begin, end - begin);
}

static inline struct bytes bytes_before(struct bytes b, uint8_t mark)
{
	const uint8_t *at = b.size > 0 ? memchr(b.data, mark, b.size) : NULL;

	return at != NULL ? bytes_of(b.data, (size_t)(at - b.data)) : b;
}

static inline struct bytes bytes_take(struct bytes *rest, size_t size)
{
	const struct bytes first = bytes_of(rest->data, size);

	*rest = bytes_from(*rest, size);
	return first;
}

static inline struct bytes bytes_cut(struct bytes *rest, uint8_t mark)
{
	const struct bytes first = bytes_before(*rest, mark);

	*rest = bytes_from(*rest, first.size + (first.size < rest->size));
	return first;
}

static inline bool bytes_skip(struct bytes *rest, struct bytes prefix)
{
	if (!bytes_begins(*rest, prefix))
		return false;
	*rest = bytes_from(*rest, prefix.size);
	return true;
}

static inline struct blob *blob_ref(struct blob *b)
{
	atomic_fetch_add_explicit(&b->refs, 1, memory_order_relaxed);
	return b;
}

static inline struct bytes blob_bytes(const struct blob *b)
{
	return b == NULL ? (struct bytes){ NULL, 0 } : bytes_of(b->data, b->size);
}

#endif
