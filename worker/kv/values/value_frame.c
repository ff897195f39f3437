#include "worker/kv/values/value_frame.h"

#include "common/crc.h"
#include "common/wire.h"
#include "worker/kv/kv.h"

#define CRC_BYTES 4
#define VALUE_SIZE_AT 8
#define FRAME_BYTES_MAX (VALUE_FRAME_HEAD_BYTES + KV_TABLE_KEY_BYTES_MAX + KV_LARGE_VALUE_BYTES_MAX)

uint64_t value_frame_bytes(size_t key_size, size_t value_size)
{
	return (uint64_t)VALUE_FRAME_HEAD_BYTES + key_size + value_size;
}

void value_frame_head(uint8_t head[VALUE_FRAME_HEAD_BYTES], struct bytes key, struct bytes value)
{
	uint32_t crc;

	wire_store_u32(head + CRC_BYTES, (uint32_t)key.size);
	wire_store_u32(head + VALUE_SIZE_AT, (uint32_t)value.size);
	crc = crc32c(0, bytes_of(head + CRC_BYTES, VALUE_FRAME_HEAD_BYTES - CRC_BYTES));
	wire_store_u32(head, crc32c(crc32c(crc, key), value));
}

void value_frame_put(struct buf *b, const struct value_frame *frame, bool blank)
{
	size_t at = b->size, key_size = blank ? 0 : frame->key.size;
	size_t size = frame->key.size + frame->value.size;
	const uint8_t *body;

	buf_extend(b, VALUE_FRAME_HEAD_BYTES + (blank ? size : 0));
	if (!blank) {
		buf_append(b, frame->key);
		buf_append(b, frame->value);
	}
	body = b->data + at + VALUE_FRAME_HEAD_BYTES;
	value_frame_head(b->data + at, bytes_of(body, key_size), bytes_of(body + key_size, size - key_size));
}

/* Returns the size of the frame that begins here, as far as that can be told from `left` bytes. */
static uint64_t size_of_frame(const uint8_t *at, size_t left)
{
	if (left < VALUE_FRAME_HEAD_BYTES)
		return VALUE_FRAME_HEAD_BYTES;
	return value_frame_bytes(wire_load_u32(at + CRC_BYTES), wire_load_u32(at + VALUE_SIZE_AT));
}

static struct value_place place_of_cursor(const struct value_cursor *c, uint64_t size)
{
	return (struct value_place){ c->file, (uint32_t)c->offset, (uint32_t)size };
}

/* Afterwards the chunk begins with a whole frame, or is empty because that is ordered. */
static enum err read_value_chunk(
    struct values *v, struct value_cursor *c, uint64_t end, size_t bytes, enum value_access access)
{
	uint64_t left = end - c->offset, size = bytes < left ? bytes : left;
	enum err e;

	c->ordered = 0;
	do {
		if (size > left || (size > bytes && size > FRAME_BYTES_MAX))
			return v->files->ops->report(
			    v->files, place_of_cursor(c, 0), "the size of a value is impossible");
		buf_clear(&c->chunk);
		e = prefetch_read(v, place_of_cursor(c, size), access, buf_reserve(&c->chunk, (size_t)size));
		c->chunk.size = e == ERR_OK ? (size_t)size : 0;
	} while (e == ERR_OK && (size = size_of_frame(c->chunk.data, c->chunk.size)) > c->chunk.size);
	if (e != ERR_BUSY)
		return e;
	c->ordered = (size_t)size;
	return ERR_OK;
}

enum err value_frames_read(struct values *v, struct value_cursor *c, uint64_t end, size_t bytes,
    enum value_access access, enum err (*visit)(void *arg, const struct value_frame *frame), void *arg)
{
	enum err e = read_value_chunk(v, c, end, c->ordered != 0 ? c->ordered : bytes, access);
	struct reader r = reader_of(buf_bytes(&c->chunk));
	uint64_t size;

	c->stuck = e == ERR_DAMAGED;
	while (e == ERR_OK && (size = size_of_frame(r.at, r.left)) <= r.left) {
		const uint8_t *head = wire_get_raw(&r, VALUE_FRAME_HEAD_BYTES).data;
		struct value_frame f;

		c->stuck =
		    wire_load_u32(head) != crc32c(0, bytes_of(head + CRC_BYTES, (size_t)size - CRC_BYTES));
		if (c->stuck)
			return v->files->ops->report(
			    v->files, place_of_cursor(c, size), "the checksum of a value is wrong");
		f.key = wire_get_raw(&r, wire_load_u32(head + CRC_BYTES));
		f.value = wire_get_raw(&r, wire_load_u32(head + VALUE_SIZE_AT));
		c->offset += size;
		f.place = (struct value_place){ c->file, (uint32_t)(c->offset - f.value.size),
			(uint32_t)f.value.size };
		if (visit != NULL)
			e = visit(arg, &f);
	}
	return e;
}
