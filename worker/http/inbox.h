#ifndef WORKER_HTTP_INBOX_H
#define WORKER_HTTP_INBOX_H

#include "common/buf.h"

/*
 * The input of a connection, in one piece. It may contain tokens, so bytes that are dropped or moved leave no copy behind.
 * Zeroed memory is an empty inbox, and an empty inbox holds no memory.
 */
struct inbox {
	uint8_t *memory;
	size_t start, size, cap;
};

/* `more` must not be empty. */
void inbox_add(struct inbox *in, struct bytes more);
/* Drops bytes from the front. */
void inbox_drop(struct inbox *in, size_t size);
/* Borrows; valid until the inbox changes. */
struct bytes inbox_bytes(const struct inbox *in);

#endif
