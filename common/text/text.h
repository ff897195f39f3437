#ifndef COMMON_TEXT_TEXT_H
#define COMMON_TEXT_TEXT_H

#include <strings.h>

#include "common/buf.h"

/*
 * Parsing and formatting of short texts in HTTP: numbers, durations, queries, JSON strings, percent and base64
 * encoding. The parsers are strict: they accept only the form that is described here.
 */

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
/* Like quantity_parse_ms(), but refuses zero. */
bool text_span_ms(struct bytes text, uint64_t *out);
void text_put_number(struct buf *to, uint64_t value);

/* Appends the decoded bytes. Returns false if a '%' is not followed by two hexadecimal digits. In a query '+' stands
 * for a blank, because forms and most clients encode it so. In a path '+' stands for itself. */
bool text_percent_decode(struct bytes text, bool query, struct buf *to);

/* Removes the next "name=value" or "name" from the front of a query. Borrows; both parts are still encoded. Returns
 * false at the end of the query. */
bool text_query_next(struct bytes *query, struct bytes *name, struct bytes *value);

/* Returns how many bytes at the beginning stand for themselves in a JSON string: printable ASCII but '"' and '\'. */
static inline size_t text_literal_bytes(struct bytes text)
{
	const uint64_t ones = UINT64_MAX / 255;
	size_t at = 0;

	/* Eight at a time. Each term sets the high bit of a byte of one kind, and may set others only if there is one. */
	for (uint64_t w; text.size - at >= sizeof(w); at += sizeof(w)) {
		memcpy(&w, text.data + at, sizeof(w));
		if (((w | (w + ones) | (w - ones * ' ') | ((w ^ ones * '"') - ones) |
			 ((w ^ ones * '\\') - ones)) &
			ones * 0x80) != 0)
			break;
	}
	while (at < text.size && text.data[at] >= ' ' && text.data[at] < 0x7f && text.data[at] != '"' &&
	       text.data[at] != '\\')
		at++;
	return at;
}
/* Appends a JSON string with its quotation marks (RFC 8259 §7), in which the unsafe characters of escape.h are escaped.
 * Returns false and appends nothing if the text is not UTF-8. */
bool text_put_json(struct buf *to, struct bytes text);

/* Returns true for UTF-8 without binary data bytes (WHATWG MIME Sniffing §3). */
bool text_is_plain(struct bytes text);
bool text_is_utf8(struct bytes text);

/* Appends the base64 form with padding (RFC 4648 §4). */
void text_put_base64(struct buf *to, struct bytes from);
/* Appends the decoded bytes. Returns false for any form that text_put_base64() would not make. */
bool text_base64_decode(struct bytes text, struct buf *to);

/* Appends 16 lower-case hexadecimal digits. */
void text_put_hex64(struct buf *to, uint64_t value);

#endif
