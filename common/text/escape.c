#include "common/text/escape.h"

#include "common/text/unicode.h"

static bool shapes_its_neighbour(uint32_t c)
{
	return c == 0x200c || c == 0x200d || (c >= 0xfe00 && c <= 0xfe0f) || (c >= 0x180b && c <= 0x180f) ||
	       (c >= 0xe0100 && c <= 0xe01ef);
}

bool escape_is_needed(uint32_t c)
{
	return unicode_is_control(c) || c == 0x2028 || c == 0x2029 ||
	       (unicode_is_invisible(c) && !shapes_its_neighbour(c));
}

void escape_text(struct buf *to, struct bytes text, const char *kept)
{
	for (size_t at = 0, size; at < text.size; at += size) {
		uint32_t c;
		bool plain;

		size = unicode_read(bytes_from(text, at), &c);
		plain = size > 0 && c != '\\' && !escape_is_needed(c);
		if (plain || (size == 1 && c != 0 && strchr(kept, (int)c) != NULL)) {
			buf_append(to, bytes_of(text.data + at, size));
			continue;
		}
		size += size == 0;
		for (size_t i = 0; i < size; i++)
			buf_printf(to, "\\x%02x", text.data[at + i]);
	}
}

void escape_quoted(struct buf *to, struct bytes text)
{
	buf_append_text(to, "\"");
	while (bytes_has(text, '"')) {
		escape_text(to, bytes_cut(&text, '"'), "");
		buf_append_text(to, "\\x22");
	}
	escape_text(to, text, "");
	buf_append_text(to, "\"");
}

void escape_json_character(struct buf *to, uint32_t c)
{
	if (c < 0x10000)
		buf_printf(to, "\\u%04X", c);
	else
		buf_printf(to, "\\u%04X\\u%04X", 0xd800 + ((c - 0x10000) >> 10), 0xdc00 + (c & 0x3ff));
}

void escape_json(struct buf *to, struct bytes json)
{
	size_t from = 0;

	for (size_t at = 0, size; at < json.size; at += size + (size == 0)) {
		uint32_t c;

		size = unicode_read(bytes_from(json, at), &c);
		if (size == 0 || c < 0x7f || !escape_is_needed(c))
			continue;
		buf_append(to, bytes_between(json, from, at));
		from = at + size;
		escape_json_character(to, c);
	}
	buf_append(to, bytes_from(json, from));
}
