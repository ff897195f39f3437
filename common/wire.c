#include <assert.h>
#include <endian.h>
#include <string.h>

#include "common/wire.h"

void wire_store_u32(uint8_t *at, uint32_t v)
{
	v = htole32(v);
	memcpy(at, &v, sizeof(v));
}

void wire_store_u64(uint8_t *at, uint64_t v)
{
	v = htole64(v);
	memcpy(at, &v, sizeof(v));
}

void wire_put_u8(struct buf *b, uint8_t v)
{
	*buf_reserve(b, 1) = v;
	b->size += 1;
}

void wire_put_u16(struct buf *b, uint16_t v)
{
	wire_put_u8(b, (uint8_t)v);
	wire_put_u8(b, (uint8_t)(v >> 8));
}

void wire_put_u32(struct buf *b, uint32_t v)
{
	wire_store_u32(buf_reserve(b, 4), v);
	b->size += 4;
}

void wire_put_u64(struct buf *b, uint64_t v)
{
	wire_store_u64(buf_reserve(b, 8), v);
	b->size += 8;
}

void wire_put_bytes(struct buf *b, struct bytes v)
{
	assert(v.size <= UINT32_MAX);
	wire_put_u32(b, (uint32_t)v.size);
	buf_append(b, v);
}

bool reader_done(const struct reader *r)
{
	return !r->bad && r->left == 0;
}
