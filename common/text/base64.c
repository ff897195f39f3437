#include "common/text/base64.h"

#include <endian.h>
#include <pthread.h>
#include <string.h>

static const char base64_digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/* The two digits for each 12 bits, which halves the lookups. */
static char base64_pairs[64 * 64][2];

static void fill_base64_pairs(void)
{
	for (size_t i = 0; i < sizeof(base64_pairs) / 2; i++) {
		base64_pairs[i][0] = base64_digits[i >> 6];
		base64_pairs[i][1] = base64_digits[i & 63];
	}
}

static inline void put_base64_group(uint8_t *at, uint32_t group)
{
	memcpy(at, base64_pairs[group >> 12], 2);
	memcpy(at + 2, base64_pairs[group & 4095], 2);
}

void text_put_base64(struct buf *to, struct bytes from)
{
	static pthread_once_t filled = PTHREAD_ONCE_INIT;
	const size_t size = (from.size + 2) / 3 * 4;
	const uint8_t *in = from.data;
	uint8_t *at = buf_reserve(to, size);
	size_t left = from.size;

	pthread_once(&filled, fill_base64_pairs);
	to->size += size;
	for (uint64_t word; left >= sizeof(word); left -= 6, in += 6, at += 8) {
		memcpy(&word, in, sizeof(word));
		word = be64toh(word);
		put_base64_group(at, (uint32_t)(word >> 40));
		put_base64_group(at + 4, word >> 16 & 0xffffff);
	}
	for (; left >= 3; left -= 3, in += 3, at += 4)
		put_base64_group(at, (uint32_t)(in[0] << 16 | in[1] << 8 | in[2]));
	if (left == 0)
		return;
	put_base64_group(at, (uint32_t)(in[0] << 16 | (left == 2 ? in[1] << 8 : 0)));
	memset(at + 1 + left, '=', 3 - left);
}

/* Returns -1 for a byte that is no digit. */
static inline int base64_value(uint8_t c)
{
	/* The places of the bytes in base64_digits, counted from 1. */
	/* clang-format off */
	static const uint8_t places[256] = { [' '] =
		 0,  0,  0,  0,  0,  0,  0,  0,  0,  0,  0, 63,  0,  0,  0, 64,
		53, 54, 55, 56, 57, 58, 59, 60, 61, 62,  0,  0,  0,  0,  0,  0,
		 0,  1,  2,  3,  4,  5,  6,  7,  8,  9, 10, 11, 12, 13, 14, 15,
		16, 17, 18, 19, 20, 21, 22, 23, 24, 25, 26,  0,  0,  0,  0,  0,
		 0, 27, 28, 29, 30, 31, 32, 33, 34, 35, 36, 37, 38, 39, 40, 41,
		42, 43, 44, 45, 46, 47, 48, 49, 50, 51, 52,  0,  0,  0,  0,  0,
	};
	/* clang-format on */

	return places[c] - 1;
}

/* Returns the 24 bits of four digits, or a negative number. */
static inline int32_t read_base64_group(const uint8_t *at)
{
	return base64_value(at[0]) * (1 << 18) | base64_value(at[1]) * (1 << 12) |
	       base64_value(at[2]) * (1 << 6) | base64_value(at[3]);
}

bool text_base64_decode(struct bytes text, struct buf *to)
{
	uint8_t last[4], *at;
	size_t padding = 0;
	int32_t group;

	if (text.size == 0 || text.size % 4 != 0)
		return text.size == 0;
	memcpy(last, text.data + text.size - 4, 4);
	while (padding < 2 && last[3 - padding] == '=')
		last[3 - padding++] = 'A';
	at = buf_reserve(to, text.size / 4 * 3 - padding);
	for (; text.size > 4 && (group = read_base64_group(text.data)) >= 0; text = bytes_from(text, 4)) {
		*at++ = (uint8_t)(group >> 16);
		*at++ = (uint8_t)(group >> 8);
		*at++ = (uint8_t)group;
	}
	to->size = (size_t)(at - to->data);
	/* The unused bits after the last byte must be zero. Otherwise one value would have several forms. */
	if (text.size > 4 || (group = read_base64_group(last)) < 0 || (group & ((1 << 8 * padding) - 1)) != 0)
		return false;
	for (size_t i = 0; i < 3 - padding; i++)
		to->data[to->size++] = (uint8_t)(group >> (16 - 8 * i));
	return true;
}

static bool is_line_end_byte(uint8_t c)
{
	return c == '\r' || c == '\n';
}

/* Turns loose base64 without line ends into the strict form, if it is base64 at all. */
static void tighten_base64(struct buf *text)
{
	size_t padding = 0;
	int last;

	for (size_t i = 0; i < text->size; i++)
		if (text->data[i] == '-' || text->data[i] == '_')
			text->data[i] = text->data[i] == '-' ? '+' : '/';
	while (text->size % 4 > 1)
		buf_append_text(text, "=");
	while (padding < 2 && padding < text->size && text->data[text->size - 1 - padding] == '=')
		padding++;
	/* Each '=' leaves two bits of the last digit unused. */
	if (padding < text->size && (last = base64_value(text->data[text->size - 1 - padding])) != -1)
		text->data[text->size - 1 - padding] =
		    (uint8_t)base64_digits[last >> 2 * padding << 2 * padding];
}

/* Returns the offset of the first byte that is out of place, or else that of the incomplete group. */
static size_t find_bad_base64(struct bytes text, bool passes_padding)
{
	for (size_t i = 0; i < text.size; i++) {
		const uint8_t c = text.data[i];

		if (base64_value(c) == -1 && !is_line_end_byte(c) &&
		    !(passes_padding && c == '=' && i % 4 >= 2))
			return i;
	}
	return text.size - text.size % 4;
}

bool text_base64_decode_leniently(
    struct bytes text, enum base64_leniency leniency, struct buf *to, size_t *bad)
{
	const size_t start = to->size;
	struct buf strict = { 0 };
	bool good;

	/* Most texts are strict, and need no copy. */
	if (text_base64_decode(text, to))
		return true;
	to->size = start;
	for (size_t i = 0; i < text.size; i++)
		if (!is_line_end_byte(text.data[i]))
			*buf_extend(&strict, 1) = text.data[i];
	if (leniency == BASE64_LOOSE)
		tighten_base64(&strict);
	good = text_base64_decode(buf_bytes(&strict), to);
	if (!good)
		*bad = leniency == BASE64_LOOSE ? find_bad_base64(text, false)
						: find_bad_base64(buf_bytes(&strict), true);
	buf_free(&strict);
	return good;
}
