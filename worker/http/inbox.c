#include "worker/http/inbox.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

static uint8_t shared_room[INBOX_ROOM_BYTES];
static struct inbox *room_user; /* its bytes are in the room; NULL: it is empty */

/* Not realloc(), which would free the old bytes as they are. */
static void move_inbox(struct inbox *in, size_t cap)
{
	struct inbox moved = { .memory = xmalloc(cap), .size = in->size, .cap = cap };

	if (in->size > 0)
		memcpy(moved.memory, in->memory + in->start, in->size);
	inbox_drop(in, in->size);
	*in = moved;
}

uint8_t *inbox_room(void)
{
	if (room_user != NULL)
		move_inbox(room_user, room_user->size);
	return shared_room;
}

void inbox_take_room(struct inbox *in, size_t size)
{
	assert(size > 0 && size <= sizeof(shared_room) && room_user == NULL);
	if (in->size == 0) {
		*in = (struct inbox){ .memory = shared_room, .size = size, .cap = size };
		room_user = in;
		return;
	}
	if (in->cap - in->start - in->size < size)
		move_inbox(in, in->size + (size > in->size ? size : in->size));
	memcpy(in->memory + in->start + in->size, shared_room, size);
	in->size += size;
	explicit_bzero(shared_room, size);
}

void inbox_move(struct inbox *to, struct inbox *from)
{
	assert(to->size == 0);
	*to = *from;
	*from = (struct inbox){ 0 };
	if (room_user == from)
		room_user = to;
}

void inbox_drop(struct inbox *in, size_t size)
{
	assert(size <= in->size);
	if (size == 0)
		return;
	explicit_bzero(in->memory + in->start, size);
	in->start += size;
	in->size -= size;
	if (in->size > 0)
		return;
	if (in == room_user)
		room_user = NULL;
	else
		free(in->memory);
	*in = (struct inbox){ 0 };
}
