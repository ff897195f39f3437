#include "common/text/json_scan.h"

#include "common/text/text.h"

size_t json_string_end(struct bytes text, size_t at)
{
	while (at < text.size &&
	       (at += text_literal_bytes(bytes_of(text.data + at, text.size - at))) < text.size &&
	       text.data[at] != '"')
		at += text.data[at] == '\\' ? 2 : 1;
	return at;
}

/* A value follows the beginning of the text, a comma, or the beginning of a container that is not empty. */
struct json_extent json_extent_of(struct bytes text)
{
	struct json_extent x = { 0 };
	bool value_is_due = true;
	size_t depth = 0;

	for (size_t at = 0; at < text.size; at++) {
		uint8_t c = text.data[at];

		if (c <= ' ')
			continue;
		if (c == ']' || c == '}')
			depth -= depth > 0;
		else
			x.values += value_is_due;
		value_is_due = c == ',' || c == '[' || c == '{';
		if (c == '"') {
			at = json_string_end(text, at + 1);
		} else if (c == '[' || c == '{') {
			x.containers++;
			if (++depth > x.depth)
				x.depth = depth;
		}
	}
	return x;
}

bool json_scan_object(struct json_scan *s, struct bytes text)
{
	while (s->at < text.size) {
		uint8_t c;

		if (s->in_string && (s->at = json_string_end(text, s->at)) >= text.size)
			break;
		c = text.data[s->at++];
		if (c == '"')
			s->in_string = !s->in_string;
		else if (c == '{' || c == '[')
			s->depth++;
		else if ((c == '}' || c == ']') && --s->depth == 0)
			return true;
	}
	return false;
}

struct bytes json_skip_blanks(struct bytes text)
{
	while (text.size > 0 && text.data[0] != '\0' && strchr(" \t\r\n", text.data[0]) != NULL)
		text = bytes_of(text.data + 1, text.size - 1);
	return text;
}
