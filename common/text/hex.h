#ifndef COMMON_TEXT_HEX_H
#define COMMON_TEXT_HEX_H

#include "common/buf.h"

/* Writes two lower-case digits for each byte, and no NUL. */
static inline void hex_write(char *to, struct bytes b)
{
	for (size_t i = 0; i < 2 * b.size; i++)
		to[i] = "0123456789abcdef"[(b.data[i / 2] >> (i % 2 == 0 ? 4 : 0)) & 15];
}

/* Appends them. */
static inline void hex_put(struct buf *to, struct bytes b)
{
	hex_write((char *)buf_extend(to, 2 * b.size), b);
}

/* Returns the value of a digit in either case, or -1 if it is none. */
static inline int hex_digit(uint8_t c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	c |= 'a' - 'A';
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

#endif
