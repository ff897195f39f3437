#include "worker/kv/table/range.h"

/* The least key after a key is that key with a zero byte appended. */
static struct bytes key_after(struct bytes key, struct buf *room)
{
	buf_clear(room);
	buf_append(room, key);
	buf_extend(room, 1);
	return buf_bytes(room);
}

struct range range_of(enum kv_scope scope, struct bytes key, struct bytes to, struct buf *room)
{
	if (scope == SCOPE_KEY)
		return (struct range){ key, key_after(key, room) };
	if (scope == SCOPE_INTERVAL)
		return (struct range){ key, to };
	/* A prefix ends where its last byte below 0xff is one higher. Without such a byte it has no end. */
	buf_clear(room);
	buf_append(room, key);
	while (room->size > 0 && room->data[room->size - 1] == 0xff)
		room->size--;
	if (room->size > 0)
		room->data[room->size - 1]++;
	return (struct range){ key, buf_bytes(room) };
}

bool range_ends_after(struct range r, struct bytes key)
{
	return r.to.size == 0 || bytes_compare(key, r.to) < 0;
}

struct range range_after(struct range r, struct bytes key, bool reverse, struct buf *room)
{
	if (key.size == 0 || (reverse ? !range_ends_after(r, key) : bytes_compare(key, r.from) < 0))
		return r;
	if (reverse)
		return (struct range){ r.from, key };
	return (struct range){ key_after(key, room), r.to };
}

bool range_has(struct range r, struct bytes key)
{
	return bytes_compare(key, r.from) >= 0 && range_ends_after(r, key);
}

bool range_intersect(struct range a, struct range b, struct range *out)
{
	out->from = bytes_compare(a.from, b.from) > 0 ? a.from : b.from;
	out->to = a.to.size > 0 && range_ends_after(b, a.to) ? a.to : b.to;
	return range_ends_after(*out, out->from);
}
