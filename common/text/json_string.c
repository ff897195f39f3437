#include "common/text/json_string.h"

#include <string.h>

#include "common/text/escape.h"
#include "common/text/unicode.h"

static void put_json_escape(struct buf *to, uint8_t c)
{
	static const char from[] = "\"\\\b\f\n\r\t", into[] = "\"\\bfnrt", digits[] = "0123456789ABCDEF";
	const char *known = c != 0 ? strchr(from, c) : NULL;
	char text[6] = { '\\', 'u', '0', '0', digits[c >> 4], digits[c & 15] };

	if (known != NULL)
		text[1] = into[known - from];
	buf_append(to, bytes_of(text, known != NULL ? 2 : sizeof(text)));
}

bool text_put_json(struct buf *to, struct bytes text)
{
	size_t before = to->size, from = 0, at = 0, size;

	buf_append_text(to, "\"");
	while (at < text.size) {
		uint32_t c = text.data[at];

		if (c < ' ' || c == '"' || c == '\\') {
			buf_append(to, bytes_between(text, from, at));
			put_json_escape(to, (uint8_t)c);
			from = ++at;
		} else if (c < 0x7f) {
			at += text_literal_bytes(bytes_from(text, at));
		} else if ((size = unicode_read(bytes_from(text, at), &c)) == 0) {
			to->size = before;
			return false;
		} else if (escape_is_needed(c)) {
			buf_append(to, bytes_between(text, from, at));
			escape_json_character(to, c);
			from = at += size;
		} else
			at += size;
	}
	buf_append(to, bytes_between(text, from, at));
	buf_append_text(to, "\"");
	return true;
}
