/*
 * The functions that wire_declare.h declares. For each table, one .c file includes this, with the same two
 * definitions.
 */
#ifndef COMMON_WIRE_DEFINE_H
#define COMMON_WIRE_DEFINE_H

/* A message reserves its space once. These write a field into that space, and return its end. */

static inline uint8_t *wire_write_u8(uint8_t *at, uint8_t v)
{
	*at = v;
	return at + 1;
}

static inline uint8_t *wire_write_u16(uint8_t *at, uint16_t v)
{
	return wire_write_u8(wire_write_u8(at, (uint8_t)v), (uint8_t)(v >> 8));
}

static inline uint8_t *wire_write_u32(uint8_t *at, uint32_t v)
{
	wire_store_u32(at, v);
	return at + 4;
}

static inline uint8_t *wire_write_u64(uint8_t *at, uint64_t v)
{
	wire_store_u64(at, v);
	return at + 8;
}

static inline uint8_t *wire_write_bytes(uint8_t *at, struct bytes v)
{
	assert(v.size <= UINT32_MAX);
	at = wire_write_u32(at, (uint32_t)v.size);
	if (v.size > 0)
		memcpy(at, v.data, v.size);
	return at + v.size;
}

#define WIRE_SIZE_u8(v) 1
#define WIRE_SIZE_u16(v) 2
#define WIRE_SIZE_u32(v) 4
#define WIRE_SIZE_u64(v) 8
#define WIRE_SIZE_bytes(v) (4 + (v).size)

#endif

#define F(type, name) size += WIRE_SIZE_##type(m->name);
#define LATER(type, name) F(type, name)
#define WHEN(condition, type, name) size += (condition) ? WIRE_SIZE_##type(m->name) : 0;
#define MSG(NAME, name, mark, fields)                                                                        \
	static size_t WIRE_NAME(WIRE_PREFIX, name##_wire_size)(                                              \
	    const struct WIRE_NAME(WIRE_PREFIX, name) * m)                                                   \
	{                                                                                                    \
		size_t size = 0;                                                                             \
                                                                                                             \
		(void)m;                                                                                     \
		fields return size;                                                                          \
	}
#include WIRE_TABLE
#undef F
#undef WHEN
#undef MSG

#define F(type, name) at = wire_write_##type(at, m->name);
#define WHEN(condition, type, name)                                                                          \
	if (condition)                                                                                       \
	F(type, name)
#define MSG(NAME, name, mark, fields)                                                                        \
	void WIRE_NAME(WIRE_PREFIX, name##_put)(                                                             \
	    struct buf * b, const struct WIRE_NAME(WIRE_PREFIX, name) * m)                                   \
	{                                                                                                    \
		uint8_t *at = buf_reserve(b, WIRE_NAME(WIRE_PREFIX, name##_wire_size)(m));                   \
                                                                                                             \
		fields b->size = (size_t)(at - b->data);                                                     \
	}
#include WIRE_TABLE
#undef F
#undef LATER
#undef WHEN
#undef MSG

/* The copy of the reader stays in registers. The original would be read again after each store, which might have changed it. */
#define F(type, name) m->name = wire_get_##type(&in);
#define LATER(type, name) m->name = in.left > 0 && !in.bad ? wire_get_##type(&in) : (wire_##type){ 0 };
#define WHEN(condition, type, name) m->name = (condition) ? wire_get_##type(&in) : (wire_##type){ 0 };
#define MSG(NAME, name, mark, fields)                                                                        \
	bool WIRE_NAME(WIRE_PREFIX, name##_get)(struct reader * r, struct WIRE_NAME(WIRE_PREFIX, name) * m)  \
	{                                                                                                    \
		struct reader in = *r;                                                                       \
                                                                                                             \
		(void)m;                                                                                     \
		fields *r = in;                                                                              \
		return !in.bad;                                                                              \
	}
#include WIRE_TABLE
#undef F
#undef LATER
#undef WHEN
#undef MSG

#undef WIRE_TABLE
#undef WIRE_PREFIX
