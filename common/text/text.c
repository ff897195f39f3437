#include "common/text/text.h"

#include <string.h>

#include "common/text/quantity.h"
#include "common/text/unicode.h"

#define NUMBER_DIGITS_MAX 20

struct bytes text_trim(struct bytes text)
{
	while (text.size > 0 && (text.data[0] == ' ' || text.data[0] == '\t')) {
		text.data++;
		text.size--;
	}
	while (text.size > 0 && (text.data[text.size - 1] == ' ' || text.data[text.size - 1] == '\t'))
		text.size--;
	return text;
}

bool text_number(struct bytes text, uint64_t *out)
{
	uint64_t value = 0;

	if (text.size == 0 || (text.size > 1 && text.data[0] == '0'))
		return false;
	for (size_t i = 0; i < text.size; i++) {
		unsigned digit = (unsigned)text.data[i] - '0';

		if (digit > 9 || ckd_mul(&value, value, 10) || ckd_add(&value, value, digit))
			return false;
	}
	*out = value;
	return true;
}

bool text_signed_number(struct bytes text, uint64_t *out)
{
	if (text.size == 0 || text.data[0] != '-')
		return text_number(text, out) && *out <= INT64_MAX;
	if (!text_number(bytes_from(text, 1), out))
		return false;
	*out = -*out;
	return *out > INT64_MAX;
}

bool text_span_ms(struct bytes text, uint64_t *out)
{
	return quantity_parse_ms(text, out) && *out > 0;
}

void text_put_number(struct buf *to, uint64_t value)
{
	size_t size = 1;
	uint8_t *digits;

	for (uint64_t power = 10; value >= power && size < NUMBER_DIGITS_MAX; power *= 10)
		size++;
	digits = buf_reserve(to, size);
	to->size += size;
	for (; size > 1; value /= 10)
		digits[--size] = (uint8_t)('0' + value % 10);
	digits[0] = (uint8_t)('0' + value);
}

bool text_is_utf8(struct bytes text)
{
	size_t size;
	uint32_t c;

	for (size_t at = 0; at < text.size; at += size)
		if ((size = unicode_read(bytes_from(text, at), &c)) == 0)
			return false;
	return true;
}

bool text_is_plain(struct bytes text)
{
	for (size_t i = 0; i < text.size; i++)
		if (text.data[i] < ' ' && strchr("\t\n\f\r\033", text.data[i]) == NULL)
			return false;
	/* The loop lets NUL pass, because strchr() also finds the end of the string. */
	return memchr(text.data != NULL ? text.data : (const uint8_t *)"", '\0', text.size) == NULL &&
	       text_is_utf8(text);
}

void text_put_hex64(struct buf *to, uint64_t value)
{
	uint8_t *digits = buf_extend(to, 16);

	for (size_t i = 16; i-- > 0; value >>= 4)
		digits[i] = (uint8_t)"0123456789abcdef"[value & 15];
}
