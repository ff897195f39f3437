#include "common/text/json_scan.h"

#include <ctype.h>
#include <sys/param.h>

#include "common/text/json_string.h"
#include "common/text/text.h"

#define BLANKS " \t\r\n"
/* No integer with fewer is beyond 2^63-1. */
#define LARGE_DIGITS_LEAST 19

/* --- tokens --- */

struct bytes json_skip_blanks(struct bytes text)
{
	while (text.size > 0 && text.data[0] != '\0' && strchr(BLANKS, text.data[0]) != NULL)
		text = bytes_from(text, 1);
	return text;
}

bool json_begins_with(struct bytes text, char c)
{
	return text.size > 0 && text.data[0] == (uint8_t)c;
}

size_t json_string_end(struct bytes text, size_t at)
{
	while (at < text.size && (at += text_literal_bytes(bytes_from(text, at))) < text.size &&
	       text.data[at] != '"')
		at += text.data[at] == '\\' ? 2 : 1;
	return at;
}

/* Returns how many bytes stand before the first NUL, or the first of these. */
static size_t count_bytes_before(struct bytes text, const char *ends)
{
	size_t size = 0;

	while (size < text.size && strchr(ends, text.data[size]) == NULL)
		size++;
	return size;
}

size_t json_token_size(struct bytes text)
{
	const size_t word = count_bytes_before(text, "\"[]{}:," BLANKS);

	if (text.data[0] == '"')
		return MIN(json_string_end(text, 1) + 1, text.size);
	return MAX(word, 1);
}

struct bytes json_unquoted(struct bytes value)
{
	return value.size >= 2 && value.data[0] == '"' ? bytes_of(value.data + 1, value.size - 2) : value;
}

const char *json_usual_mistake(struct bytes text, size_t at)
{
	const uint8_t c = text.data[at];

	while (at > 0 && text.data[at - 1] <= ' ')
		at--;
	if ((c == ']' || c == '}') && at > 0 && text.data[at - 1] == ',')
		return "no comma may follow the last element";
	if (c == '/' || c == '#')
		return "JSON has no comments";
	if (c == '`')
		return "remove the backquotes of Markdown around it";
	return c == '\'' ? "strings need double quotation marks" : NULL;
}

/* Removes `size` bytes and the white space behind them from *rest, and returns those bytes. */
static struct bytes cut_json_bytes(struct bytes *rest, size_t size)
{
	const struct bytes first = bytes_take(rest, MIN(size, rest->size));

	*rest = json_skip_blanks(*rest);
	return first;
}

/* --- whole values --- */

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

/* --- members and elements --- */

struct bytes json_cut_value(struct bytes *rest)
{
	struct json_scan scan = { 0 };

	if (json_begins_with(*rest, '{') || json_begins_with(*rest, '['))
		json_scan_object(&scan, *rest);
	else
		scan.at = json_begins_with(*rest, '"') ? json_token_size(*rest)
						       : count_bytes_before(*rest, ",]}" BLANKS);
	return cut_json_bytes(rest, scan.at);
}

/* Removes one of these marks and the value behind it from *rest. The value is empty if there is no such mark. */
static struct bytes cut_json_value(struct bytes *rest, const char *marks)
{
	if (rest->size == 0 || strchr(marks, rest->data[0]) == NULL)
		return bytes_text("");
	cut_json_bytes(rest, 1);
	return json_cut_value(rest);
}

bool json_next_member(struct bytes *rest, struct json_member *out)
{
	out->name = json_unquoted(cut_json_value(rest, "{,"));
	out->value = cut_json_value(rest, ":");
	return out->value.size > 0;
}

bool json_next_element(struct bytes *rest, struct bytes *out)
{
	*out = cut_json_value(rest, "[,");
	return out->size > 0;
}

struct bytes json_find_member(struct bytes object, const char *name)
{
	for (struct json_member m; json_next_member(&object, &m);)
		if (text_is(m.name, name))
			return m.value;
	return bytes_text("");
}

/* --- rewriting --- */

void json_put_compact(struct buf *to, struct bytes value)
{
	while (value.size > 0)
		buf_append(to, cut_json_bytes(&value, json_token_size(value)));
}

static bool is_beyond_jansson(struct bytes digits)
{
	uint64_t number;

	return text_number(digits, &number) && number > INT64_MAX;
}

void json_quote_large(struct bytes text, const char *name, struct buf *to)
{
	struct bytes rest = text, before[2] = { 0 }; /* the last two tokens, the later one last */
	const uint8_t *copied = text.data;

	while (rest.size > 0) {
		const struct bytes token = cut_json_bytes(&rest, json_token_size(rest));
		struct bytes digits = bytes_of(token.data, 0);
		bool is_large;

		while (digits.size < token.size && isdigit(token.data[digits.size]))
			digits.size++;
		if (name == NULL)
			is_large = digits.size >= LARGE_DIGITS_LEAST && token.data > text.data &&
				   strchr(":,[" BLANKS, token.data[-1]) != NULL;
		else
			is_large = is_beyond_jansson(digits) && json_begins_with(before[1], ':') &&
				   text_is(json_unquoted(before[0]), name);
		if (is_large) {
			buf_append(to, bytes_of(copied, (size_t)(digits.data - copied)));
			buf_printf(to, "\"%s%.*s\"", name == NULL ? " " : "", (int)digits.size,
			    (const char *)digits.data);
			copied = digits.data + digits.size;
		}
		before[0] = before[1];
		before[1] = token;
	}
	buf_append(to, bytes_of(copied, text.size - (size_t)(copied - text.data)));
}
