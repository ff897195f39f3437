#include "common/text/base64.h"

#include <string.h>

static const char base64_digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void text_put_base64(struct buf *to, struct bytes from)
{
	uint8_t *at = buf_extend(to, (from.size + 2) / 3 * 4);

	for (size_t i = 0; i < from.size; i += 3) {
		size_t have = from.size - i;
		uint32_t group = (uint32_t)from.data[i] << 16;

		if (have > 1)
			group |= (uint32_t)from.data[i + 1] << 8;
		if (have > 2)
			group |= from.data[i + 2];
		*at++ = (uint8_t)base64_digits[group >> 18];
		*at++ = (uint8_t)base64_digits[group >> 12 & 63];
		*at++ = have > 1 ? (uint8_t)base64_digits[group >> 6 & 63] : '=';
		*at++ = have > 2 ? (uint8_t)base64_digits[group & 63] : '=';
	}
}

static int base64_value(uint8_t c)
{
	const char *found = c != '\0' ? strchr(base64_digits, c) : NULL;

	return found != NULL ? (int)(found - base64_digits) : -1;
}

bool text_base64_decode(struct bytes text, struct buf *to)
{
	size_t padding = 0;

	if (text.size % 4 != 0)
		return false;
	while (padding < 2 && padding < text.size && text.data[text.size - 1 - padding] == '=')
		padding++;
	for (size_t i = 0; i < text.size; i += 4) {
		size_t missing = i + 4 == text.size ? padding : 0;
		uint32_t group = 0;
		uint8_t three[3];

		for (size_t j = 0; j < 4; j++) {
			int value = j < 4 - missing ? base64_value(text.data[i + j]) : 0;

			if (value == -1)
				return false;
			group = group << 6 | (uint32_t)value;
		}
		/* The unused bits after the last byte must be zero. Otherwise one value would have several forms. */
		if ((group & ((1U << (8 * missing)) - 1)) != 0)
			return false;
		three[0] = (uint8_t)(group >> 16);
		three[1] = (uint8_t)(group >> 8);
		three[2] = (uint8_t)group;
		buf_append(to, bytes_of(three, 3 - missing));
	}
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
