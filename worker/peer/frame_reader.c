#include "worker/peer/frame_reader.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "worker/peer/frame.h"

/* One event reads between these amounts: enough for a batch, but not so much that timers are delayed. */
#define READ_BYTES_LEAST ((size_t)64 * 1024)
#define READ_BYTES_MOST ((size_t)256 * 1024)
/* An incomplete frame is moved to the front of the buffer only after this many bytes. Most bursts end before, with a whole frame. */
#define MOVE_AFTER_BYTES ((size_t)128 * 1024)
/* A buffer that has grown beyond this is freed when it is empty. */
#define KEEP_BYTES_MOST ((size_t)1024 * 1024)
/* The longest frame before a valid hello. Anybody can connect, and must not make this node allocate much. */
#define HELLO_BYTES_MOST ((size_t)16 * 1024)

void frame_reader_free(struct frame_reader *f)
{
	buf_free(&f->in);
	parts_free(&f->parts);
}

uint8_t *frame_reader_reserve(struct frame_reader *f, size_t *size)
{
	const size_t unparsed = f->in.size - f->parsed;

	/* Within a large frame, each read may double the buffer. It grows with the bytes that arrive, not with the
	 * length that the sender claims. */
	*size = READ_BYTES_LEAST;
	if (unparsed > *size)
		*size = unparsed < READ_BYTES_MOST ? unparsed : READ_BYTES_MOST;
	return buf_reserve(&f->in, *size);
}

void frame_reader_filled(struct frame_reader *f, size_t size)
{
	assert(size <= f->in.cap - f->in.size);
	f->in.size += size;
}

static enum frame_input_kind await_input(struct frame_reader *f)
{
	if (f->parsed < f->in.size && f->parsed < MOVE_AFTER_BYTES)
		return INPUT_INCOMPLETE;
	buf_consume(&f->in, f->parsed);
	f->parsed = 0;
	if (f->in.size == 0 && f->in.cap > KEEP_BYTES_MOST)
		buf_free(&f->in);
	return INPUT_INCOMPLETE;
}

static enum frame_input_kind reject_input(const char *problem, union frame_input *out)
{
	snprintf(out->problem, sizeof(out->problem), "%s", problem);
	return INPUT_MALFORMED;
}

static enum frame_input_kind parse_hello(struct frame_reader *f, struct bytes frame, union frame_input *out)
{
	struct reader r = reader_of(frame);

	/* Fields that a later version appends are ignored. */
	if (wire_get_u8(&r) != PEER_HELLO || !peer_hello_get(&r, &out->hello))
		return reject_input("the first frame is not a valid hello", out);
	f->has_hello = true;
	return INPUT_HELLO;
}

static enum frame_input_kind check_frame_type(
    const struct frame_reader *f, struct bytes frame, union frame_input *out)
{
	if (f->hello_only || frame.data[0] == PEER_HELLO || frame.data[0] == PEER_PIECE) {
		snprintf(out->problem, sizeof(out->problem),
		    "the other side sent an unexpected frame of type %u", frame.data[0]);
		return INPUT_MALFORMED;
	}
	out->bytes = frame;
	return INPUT_FRAME;
}

/* Skips the pieces that do not complete a frame. */
static enum frame_input_kind parse_next_frame(struct frame_reader *f, union frame_input *out)
{
	const size_t most = f->has_hello ? PEER_FRAME_BYTES_TAKEN : HELLO_BYTES_MOST;

	while (f->joined.size == 0) {
		struct bytes in = buf_bytes_from(&f->in, f->parsed), frame;

		switch (frame_get(in, most, &frame)) {
		case FRAME_WHOLE:
			break;
		case FRAME_SHORT:
			return await_input(f);
		case FRAME_LENGTH:
			snprintf(out->problem, sizeof(out->problem),
			    "the other side sent a frame of %u bytes, the limit is %zu",
			    wire_load_u32(in.data), most);
			return INPUT_MALFORMED;
		case FRAME_DAMAGED:
			return reject_input("the other side sent a frame with a wrong checksum", out);
		}
		f->parsed += FRAME_HEAD_BYTES + frame.size;
		if (!f->has_hello)
			return parse_hello(f, frame, out);
		if (f->hello_only || frame.data[0] != PEER_PIECE)
			return check_frame_type(f, frame, out);
		if (!parts_take(&f->parts, frame, &f->joined))
			return reject_input("the other side sent a malformed frame fragment", out);
	}
	return check_frame_type(f, f->joined, out);
}

enum frame_input_kind frame_reader_next(struct frame_reader *f, union frame_input *out)
{
	if (f->joined.size > 0) {
		parts_drop(&f->parts, f->joined);
		f->joined = (struct bytes){ 0 };
	}
	if (!f->has_magic) {
		/* Compare whatever has arrived, so that a client with another protocol is refused at its first wrong
		 * byte. */
		out->bytes =
		    bytes_of(f->in.data, f->in.size < FRAME_MAGIC_BYTES ? f->in.size : FRAME_MAGIC_BYTES);
		if (memcmp(out->bytes.data, FRAME_MAGIC, out->bytes.size) != 0)
			return INPUT_WRONG_MAGIC;
		if (out->bytes.size < FRAME_MAGIC_BYTES)
			return INPUT_INCOMPLETE;
		f->has_magic = true;
		f->parsed = FRAME_MAGIC_BYTES;
	}
	return parse_next_frame(f, out);
}
