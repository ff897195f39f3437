#ifndef COMMON_VARINT_H
#define COMMON_VARINT_H

#include "common/wire.h"

/* Numbers in LEB128, as records and protobuf have them: 7 bits in each byte, the lowest first. */

#define VARINT_BYTES_MAX 10

static inline void varint_put(struct buf *b, uint64_t v)
{
	uint8_t *at = buf_reserve(b, VARINT_BYTES_MAX);

	for (; v >= 0x80; v >>= 7) {
		*at++ = (uint8_t)(v | 0x80);
		b->size++;
	}
	*at = (uint8_t)v;
	b->size++;
}

static inline size_t varint_bytes(uint64_t v)
{
	size_t bytes = 1;

	for (; v >= 0x80; v >>= 7)
		bytes++;
	return bytes;
}

/* A number of more than 64 bits makes the reader bad. */
static inline uint64_t varint_get(struct reader *r)
{
	uint64_t v = 0;
	unsigned shift = 0;
	uint8_t byte;

	do {
		byte = wire_get_u8(r);
		/* Nine bytes hold 63 bits, so the tenth has room for one. */
		if (shift == 63 && byte > 1)
			r->bad = true;
		v |= (uint64_t)(byte & 0x7f) << shift;
		shift += 7;
	} while ((byte & 0x80) != 0 && !r->bad);
	return v;
}

#endif
