#include "ctl/etcd/pieces.h"

#include <sys/param.h>

#include "common/format/grpc_wire.h"
#include "common/varint.h"

void pieces_free(struct pieces *p)
{
	buf_free(&p->in);
}

void pieces_add(struct pieces *p, struct bytes more)
{
	if (p->taken > 0)
		buf_consume(&p->in, p->taken);
	p->taken = 0;
	buf_append(&p->in, more);
}

bool pieces_are_done(const struct pieces *p)
{
	return !p->within && p->taken == p->in.size;
}

/* False if the varint is too long. One that is merely incomplete sets r->bad. */
static bool read_proto_varint(struct reader *r, uint64_t *out)
{
	bool whole = !r->bad && r->left >= VARINT_BYTES_MAX;

	*out = varint_get(r);
	return !whole || !r->bad;
}

static enum pieces_result skip_proto_field(struct reader *r)
{
	uint64_t tag, number, size = 0;

	if (!read_proto_varint(r, &tag))
		return PIECES_MALFORMED;
	if (tag % 8 == WIRE_64_BITS || tag % 8 == WIRE_32_BITS)
		size = tag % 8 == WIRE_64_BITS ? 8 : 4;
	else if ((tag % 8 != WIRE_VARINT && tag % 8 != WIRE_DELIMITED) || !read_proto_varint(r, &number))
		return PIECES_MALFORMED;
	else if (tag % 8 == WIRE_DELIMITED)
		size = number;
	if (size > PIECE_FIELD_BYTES_MAX)
		return PIECES_TOO_LARGE;
	wire_get_raw(r, (size_t)size);
	return r->bad ? PIECES_INCOMPLETE : PIECES_READ;
}

static enum pieces_result begin_piece_message(struct pieces *p)
{
	if (p->in.size - p->taken < GRPC_PREFIX_BYTES)
		return PIECES_INCOMPLETE;
	/* Compression was not offered. */
	if (p->in.data[p->taken] != 0)
		return PIECES_MALFORMED;
	p->left = __builtin_bswap32(wire_load_u32(p->in.data + p->taken + 1));
	p->taken += GRPC_PREFIX_BYTES;
	p->within = true;
	return PIECES_READ;
}

enum pieces_result pieces_next(struct pieces *p, struct piece *out)
{
	enum pieces_result result = p->within ? PIECES_READ : begin_piece_message(p);
	size_t there = MIN(p->in.size - p->taken, p->left), whole = 0;
	struct reader r;

	if (result != PIECES_READ)
		return result;
	if (there < MIN(p->left, PIECE_BYTES))
		return PIECES_INCOMPLETE;
	r = reader_of(bytes_of(p->in.data + p->taken, there));
	while (whole < MIN(there, PIECE_BYTES) && (result = skip_proto_field(&r)) == PIECES_READ)
		whole = there - r.left;
	if (result == PIECES_INCOMPLETE && there == p->left)
		return PIECES_MALFORMED;
	if (result != PIECES_READ && (result != PIECES_INCOMPLETE || whole == 0))
		return result;
	*out = (struct piece){ bytes_of(p->in.data + p->taken, whole), whole == p->left };
	p->taken += whole;
	p->left -= whole;
	p->within = p->left > 0;
	return PIECES_READ;
}
