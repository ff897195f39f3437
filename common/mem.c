#define _GNU_SOURCE
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/mem.h"

/* Up to this size, glibc's malloc() has a cache for each thread, which needs no lock. Its calloc() does not use that cache. */
#define THREAD_CACHE_BYTES_MAX 1024

static void *must_allocate(void *p)
{
	if (p == NULL) {
		fputs("out of memory\n", stderr);
		abort();
	}
	return p;
}

void *xmalloc(size_t size)
{
	return must_allocate(malloc(size == 0 ? 1 : size));
}

void *xcalloc(size_t count, size_t size)
{
	size_t bytes;
	void *p;

	if (ckd_mul(&bytes, count, size) || bytes > THREAD_CACHE_BYTES_MAX)
		return must_allocate(calloc(count, size));
	p = xmalloc(bytes);
	/* Without this the compiler turns the two calls into calloc(). */
	__asm__("" : "+r"(p));
	return memset(p, 0, bytes);
}

void *xrealloc(void *old, size_t size)
{
	return must_allocate(realloc(old, size == 0 ? 1 : size));
}

void *xreallocarray(void *old, size_t count, size_t size)
{
	return must_allocate(reallocarray(old, count == 0 ? 1 : count, size));
}

char *xstrdup(const char *text)
{
	return must_allocate(strdup(text));
}

char *xasprintf(const char *format, ...)
{
	char *text;
	va_list ap;

	va_start(ap, format);
	if (vasprintf(&text, format, ap) == -1)
		text = NULL;
	va_end(ap);
	return must_allocate(text);
}

bool bytes_contain(struct bytes whole, struct bytes part)
{
	return part.size == 0 ||
	       (whole.size > 0 && memmem(whole.data, whole.size, part.data, part.size) != NULL);
}

char *bytes_dup_text(struct bytes b)
{
	char *text = xmalloc(b.size + 1);

	if (b.size > 0)
		memcpy(text, b.data, b.size);
	text[b.size] = '\0';
	return text;
}

struct blob *blob_alloc(size_t size)
{
	struct blob *b = xmalloc(sizeof(*b) + size);

	atomic_init(&b->refs, 1);
	b->size = size;
	return b;
}

struct blob *blob_new(struct bytes from)
{
	struct blob *b = blob_alloc(from.size);

	if (from.size > 0)
		memcpy(b->data, from.data, from.size);
	return b;
}

void blob_unref(struct blob *b)
{
	if (b == NULL)
		return;
	/* acq_rel: all accesses by other threads must come before the last one frees the blob. */
	unsigned before = atomic_fetch_sub_explicit(&b->refs, 1, memory_order_acq_rel);
	assert(before > 0);
	if (before == 1)
		free(b);
}
