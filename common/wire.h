#ifndef COMMON_WIRE_H
#define COMMON_WIRE_H

#include <assert.h>
#include <endian.h>

#include "common/buf.h"

/*
 * How values are encoded: integers are little-endian and have a fixed size; byte strings are a u32 length and the
 * bytes. Each format is declared once, in a table of messages (*.def) with rows like this:
 *
 * 	MSG(NAME, name, mark, F(u64, id) F(bytes, value))
 *
 * wire_declare.h and wire_define.h generate structs and codecs from them. The meaning of the mark depends on the
 * table: for messages on disk or between nodes it is a number that is never reused, for messages between processes a
 * direction.
 *
 * A reader remembers errors: after the data has ended too early it returns zeros, and reader_done() reports the
 * error. Remaining bytes count as malformed, too. A length is compared before any arithmetic with it.
 */
struct reader {
	const uint8_t *at;
	size_t left;
	bool bad;
};

typedef uint8_t wire_u8;
typedef uint16_t wire_u16;
typedef uint32_t wire_u32;
typedef uint64_t wire_u64;
typedef struct bytes wire_bytes;

static inline void wire_put_u8(struct buf *b, uint8_t v);
static inline void wire_put_u16(struct buf *b, uint16_t v);
static inline void wire_put_u32(struct buf *b, uint32_t v);
static inline void wire_put_u64(struct buf *b, uint64_t v);
/* Puts a u32 length and the bytes. A longer value is a bug of the caller. */
static inline void wire_put_bytes(struct buf *b, struct bytes v);

static inline struct reader reader_of(struct bytes from);
static inline uint8_t wire_get_u8(struct reader *r);
static inline uint16_t wire_get_u16(struct reader *r);
static inline uint32_t wire_get_u32(struct reader *r);
static inline uint64_t wire_get_u64(struct reader *r);
/* Borrows from the data that is read. */
static inline struct bytes wire_get_bytes(struct reader *r);
/* Takes `size` bytes that have no length before them; borrowed. */
static inline struct bytes wire_get_raw(struct reader *r, size_t size);
/* Was everything there, and is nothing left? */
inline bool reader_done(const struct reader *r);

/* Store and load little-endian values at a fixed place. */
static inline void wire_store_u32(uint8_t *at, uint32_t v);
static inline void wire_store_u64(uint8_t *at, uint64_t v);
static inline uint32_t wire_load_u32(const uint8_t *at);
static inline uint64_t wire_load_u64(const uint8_t *at);

#define WIRE_PASTE(a, b) a##_##b
#define WIRE_NAME(a, b) WIRE_PASTE(a, b)

/* --- inline, because each request calls them many times --- */

static inline void wire_store_u32(uint8_t *at, uint32_t v)
{
	v = htole32(v);
	memcpy(at, &v, sizeof(v));
}

static inline void wire_store_u64(uint8_t *at, uint64_t v)
{
	v = htole64(v);
	memcpy(at, &v, sizeof(v));
}

static inline void wire_put_u8(struct buf *b, uint8_t v)
{
	*buf_reserve(b, 1) = v;
	b->size += 1;
}

static inline void wire_put_u16(struct buf *b, uint16_t v)
{
	wire_put_u8(b, (uint8_t)v);
	wire_put_u8(b, (uint8_t)(v >> 8));
}

static inline void wire_put_u32(struct buf *b, uint32_t v)
{
	wire_store_u32(buf_reserve(b, 4), v);
	b->size += 4;
}

static inline void wire_put_u64(struct buf *b, uint64_t v)
{
	wire_store_u64(buf_reserve(b, 8), v);
	b->size += 8;
}

static inline void wire_put_bytes(struct buf *b, struct bytes v)
{
	assert(v.size <= UINT32_MAX);
	wire_put_u32(b, (uint32_t)v.size);
	buf_append(b, v);
}

static inline uint32_t wire_load_u32(const uint8_t *at)
{
	uint32_t v;

	memcpy(&v, at, sizeof(v));
	return le32toh(v);
}

static inline uint64_t wire_load_u64(const uint8_t *at)
{
	uint64_t v;

	memcpy(&v, at, sizeof(v));
	return le64toh(v);
}

static inline struct reader reader_of(struct bytes from)
{
	return (struct reader){ from.data, from.size, false };
}

static inline struct bytes wire_get_raw(struct reader *r, size_t size)
{
	struct bytes got;

	/* Compared before any addition, so that a huge length can't overflow. */
	if (__builtin_expect(r->bad || r->left < size, 0)) {
		r->bad = true;
		return (struct bytes){ NULL, 0 };
	}
	got = bytes_of(r->at, size);
	r->at += size;
	r->left -= size;
	return got;
}

static inline uint8_t wire_get_u8(struct reader *r)
{
	struct bytes b = wire_get_raw(r, 1);

	return b.size == 0 ? 0 : b.data[0];
}

static inline uint16_t wire_get_u16(struct reader *r)
{
	struct bytes b = wire_get_raw(r, 2);

	return b.size == 0 ? 0 : (uint16_t)(b.data[0] | b.data[1] << 8);
}

static inline uint32_t wire_get_u32(struct reader *r)
{
	struct bytes b = wire_get_raw(r, 4);

	return b.size == 0 ? 0 : wire_load_u32(b.data);
}

static inline uint64_t wire_get_u64(struct reader *r)
{
	struct bytes b = wire_get_raw(r, 8);

	return b.size == 0 ? 0 : wire_load_u64(b.data);
}

static inline struct bytes wire_get_bytes(struct reader *r)
{
	return wire_get_raw(r, wire_get_u32(r));
}

inline bool reader_done(const struct reader *r)
{
	return !r->bad && r->left == 0;
}

#endif
