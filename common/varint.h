#ifndef COMMON_VARINT_H
#define COMMON_VARINT_H

#include "common/wire.h"

/* Numbers in LEB128, as records and protobuf have them: 7 bits in each byte, the lowest first. */

#define VARINT_BYTES_MAX 10

static inline void varint_put(struct buf *b, uint64_t v)
{
	uint8_t *at = buf_reserve(b, VARINT_BYTES_MAX);
	size_t size = 0;

	for (; v >= 0x80; v >>= 7)
		at[size++] = (uint8_t)(v | 0x80);
	at[size] = (uint8_t)v;
	b->size += size + 1;
}

static inline size_t varint_bytes(uint64_t v)
{
	size_t bytes = 1;

	for (; v >= 0x80; v >>= 7)
		bytes++;
	return bytes;
}

/* A number of more than 64 bits makes the reader bad. */
__attribute__((always_inline)) static inline uint64_t varint_get(struct reader *r)
{
	uint64_t byte = wire_get_u8(r), v = byte & 0x7f;

	for (unsigned shift = 7; byte >= 0x80; shift += 7) {
		byte = wire_get_u8(r);
		/* Nine bytes hold 63 bits, so the tenth has room for one. */
		if (shift == 63 && byte > 1) {
			r->bad = true;
			break;
		}
		v |= (byte & 0x7f) << shift;
	}
	return v;
}

#endif
