#include "worker/http/http1/chunk.h"

#include <assert.h>

#include "common/text/hex.h"
#include "worker/http/message/message.h"
#include "common/text/text.h"

static enum chunk_result refuse_chunks(struct chunks *c, const char *why)
{
	c->why = why;
	return CHUNK_BAD;
}

static enum chunk_result take_blank(struct chunks *c, uint8_t byte)
{
	if (byte != ';' && byte != ' ' && byte != '\t')
		return refuse_chunks(
		    c, "the size of a chunk must be a hexadecimal number, followed by CR LF or ';'");
	c->state = byte == ';' ? CHUNK_EXTENSION : CHUNK_BLANKS;
	return CHUNK_MORE;
}

static enum chunk_result take_size(struct chunks *c, uint8_t byte)
{
	int value = hex_digit(byte);

	if (value != -1 && c->left > UINT64_MAX >> 4)
		return CHUNK_TOO_LARGE;
	if (value != -1)
		c->left = c->left << 4 | (unsigned)value;
	else if (c->line_bytes == 1)
		return refuse_chunks(c, "a chunk must begin with its size, a hexadecimal number");
	else if (byte == '\r')
		c->state = CHUNK_SIZE_LF;
	else
		return take_blank(c, byte);
	return CHUNK_MORE;
}

static enum chunk_result skip_to_line_end(struct chunks *c, uint8_t byte, enum chunk_state next)
{
	if (byte == '\r')
		c->state = next;
	else if ((byte < ' ' && byte != '\t') || byte == 0x7f)
		return refuse_chunks(c, "a chunk extension or a trailer contains a control character");
	return CHUNK_MORE;
}

static enum chunk_result expect(struct chunks *c, uint8_t byte, char wanted, enum chunk_state next)
{
	if (byte != (uint8_t)wanted)
		return refuse_chunks(c, "each chunk, its size and each trailer must end with CR LF");
	c->state = next;
	return CHUNK_MORE;
}

static enum chunk_result take_trailer_name(struct chunks *c, uint8_t byte)
{
	if (field_is_token_byte(byte)) {
		if (c->name_bytes < sizeof(c->name))
			c->name[c->name_bytes++] = byte;
		return CHUNK_MORE;
	}
	if (byte != (c->name_bytes == 0 ? '\r' : ':'))
		return refuse_chunks(
		    c, "only trailers of the form NAME: VALUE and an empty line may follow the last chunk");
	if (field_is_header_only(bytes_of(c->name, c->name_bytes)))
		return refuse_chunks(c, FIELD_HEADER_ONLY_TEXT);
	c->state = c->name_bytes == 0 ? CHUNK_END_LF : CHUNK_TRAILER_VALUE;
	c->name_bytes = 0;
	return CHUNK_MORE;
}

static enum chunk_result refuse_long_lines(struct chunks *c)
{
	if (c->state < CHUNK_TRAILER_NAME)
		return refuse_chunks(
		    c, "the size and extensions of a chunk have more than 32 KiB, the limit");
	c->why = "the trailers have more than 32 KiB, the limit";
	return CHUNK_TOO_LONG;
}

/* Takes one byte of anything but data. */
static enum chunk_result take_byte(struct chunks *c, uint8_t byte)
{
	if (++c->line_bytes > CHUNK_LINES_BYTES_MAX)
		return refuse_long_lines(c);
	switch (c->state) {
	case CHUNK_SIZE:
		return take_size(c, byte);
	case CHUNK_BLANKS:
		return take_blank(c, byte);
	case CHUNK_EXTENSION:
		return skip_to_line_end(c, byte, CHUNK_SIZE_LF);
	case CHUNK_SIZE_LF:
		c->line_bytes = 0;
		return expect(c, byte, '\n', c->left == 0 ? CHUNK_TRAILER_NAME : CHUNK_DATA);
	case CHUNK_DATA_CR:
		return expect(c, byte, '\r', CHUNK_DATA_LF);
	case CHUNK_DATA_LF:
		c->line_bytes = 0;
		return expect(c, byte, '\n', CHUNK_SIZE);
	case CHUNK_TRAILER_NAME:
		return take_trailer_name(c, byte);
	case CHUNK_TRAILER_VALUE:
		return skip_to_line_end(c, byte, CHUNK_TRAILER_LF);
	case CHUNK_TRAILER_LF:
		return expect(c, byte, '\n', CHUNK_TRAILER_NAME);
	case CHUNK_END_LF:
	case CHUNK_DATA: /* chunks_decode() takes that */
		break;
	}
	return expect(c, byte, '\n', CHUNK_END_LF) == CHUNK_MORE ? CHUNK_DONE : CHUNK_BAD;
}

static size_t take_chunk_data(struct chunks *c, struct bytes in, struct buf *body)
{
	size_t size = in.size < c->left ? in.size : (size_t)c->left;

	buf_append(body, bytes_of(in.data, size));
	c->left -= size;
	if (c->left == 0)
		c->state = CHUNK_DATA_CR;
	return size;
}

enum chunk_result chunks_decode(struct chunks *c, struct bytes in, size_t *used, struct buf *body, size_t max)
{
	enum chunk_result result = CHUNK_MORE;

	assert(body->size <= max);
	*used = 0;
	while (*used < in.size && result == CHUNK_MORE) {
		if (c->state == CHUNK_DATA) {
			*used += take_chunk_data(c, bytes_from(in, *used), body);
			continue;
		}
		result = take_byte(c, in.data[(*used)++]);
		/* This check also keeps body->size within `max`, so the subtraction cannot wrap around. */
		if (c->state == CHUNK_DATA && c->left > max - body->size)
			return CHUNK_TOO_LARGE;
	}
	return result;
}
