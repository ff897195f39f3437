#ifndef COMMON_TEXT_JSON_STRING_H
#define COMMON_TEXT_JSON_STRING_H

#include <endian.h>
#include <limits.h>

#include "common/buf.h"

/* Writes text as a string of JSON. */

/* Returns how many bytes at the beginning stand for themselves in a JSON string: printable ASCII but '"' and '\'. */
static inline size_t text_literal_bytes(struct bytes text)
{
	typedef int8_t sixteen __attribute__((vector_size(16)));
	size_t at = 0;

	/* Bytes beyond ASCII are negative. */
	for (sixteen v; text.size - at >= sizeof(v); at += sizeof(v)) {
		uint64_t found[2];

		memcpy(&v, text.data + at, sizeof(v));
		v = (v < ' ') | (v == 0x7f) | (v == '"') | (v == '\\');
		memcpy(found, &v, sizeof(v));
		if ((found[0] | found[1]) != 0)
			return at + (found[0] != 0 ? 0 : sizeof(found[0])) +
			       ((size_t)__builtin_ctzll(le64toh(found[found[0] == 0])) / CHAR_BIT);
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
