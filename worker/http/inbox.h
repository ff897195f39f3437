#ifndef WORKER_HTTP_INBOX_H
#define WORKER_HTTP_INBOX_H

#include "common/buf.h"

/*
 * The input of a connection, in one piece. It may contain tokens, so bytes that are dropped or moved leave no copy behind.
 * Zeroed memory is an empty inbox, and an empty inbox holds no memory. Any other must be emptied before it is moved or freed.
 *
 * All inboxes of a process receive in one shared *room*, so only one thread may use them. Most requests are parsed right
 * there. Bytes that remain move to memory of their own when the room is needed again. Otherwise each client that has sent a
 * few bytes would hold a whole room.
 */
struct inbox {
	uint8_t *memory;
	size_t start, size, cap;
};

#define INBOX_ROOM_BYTES ((size_t)32 * 1024)

/* Returns the room, empty. */
uint8_t *inbox_room(void);
/* Adds the first `size` bytes of the room; not 0. */
void inbox_take_room(struct inbox *in, size_t size);
/* Moves all bytes into `to`, which must be empty. */
void inbox_move(struct inbox *to, struct inbox *from);
/* Drops bytes from the front. */
void inbox_drop(struct inbox *in, size_t size);
/* Borrows; valid until the inbox changes, or until the next inbox_room(). */
static inline struct bytes inbox_bytes(const struct inbox *in);

/* --- inline, because each request calls them many times --- */

static inline struct bytes inbox_bytes(const struct inbox *in)
{
	return in->size > 0 ? bytes_of(in->memory + in->start, in->size) : (struct bytes){ 0 };
}

#endif
