#ifndef COMMON_TEXT_TEXT_H
#define COMMON_TEXT_TEXT_H

#include <strings.h>

#include "common/buf.h"

/* Words and numbers in the short texts of HTTP. The parsers are strict: they accept only the form that is described here. */

/* Returns true if `text` equals `word`, ignoring case. Inline, so that the compiler knows the length of the word. */
static inline bool text_is(struct bytes text, const char *word)
{
	if (text.size == 0)
		return word[0] == '\0';
	/* Most words differ in their first letter. Upper and lower case differ in one bit. */
	return (text.data[0] | 0x20) == ((uint8_t)word[0] | 0x20) && text.size == strlen(word) &&
	       strncasecmp((const char *)text.data, word, text.size) == 0;
}
/* Returns the text without the spaces and tabs around it. Borrows. */
struct bytes text_trim(struct bytes text);

/* Parses a decimal number without sign, blanks or leading zeros, up to UINT64_MAX. */
bool text_number(struct bytes text, uint64_t *out);
/* The same from -2^63 to 2^63-1. *out is the two's complement. */
bool text_signed_number(struct bytes text, uint64_t *out);
/* Like quantity_parse_ms(), but refuses zero. */
bool text_span_ms(struct bytes text, uint64_t *out);
void text_put_number(struct buf *to, uint64_t value);

/* Returns true for UTF-8 without binary data bytes (WHATWG MIME Sniffing §3). */
bool text_is_plain(struct bytes text);
bool text_is_utf8(struct bytes text);

/* Appends 16 lower-case hexadecimal digits. */
void text_put_hex64(struct buf *to, uint64_t value);

#endif
