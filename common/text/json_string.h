#ifndef COMMON_TEXT_JSON_STRING_H
#define COMMON_TEXT_JSON_STRING_H

#include "common/buf.h"

/* Writes text as a string of JSON. */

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

#endif
