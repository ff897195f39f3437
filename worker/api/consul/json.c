#include "worker/api/consul/json.h"

#include <sys/param.h>

#include "common/text/base64.h"
#include "common/text/escape.h"
#include "common/text/json_scan.h"
#include "common/text/text.h"
#include "common/text/unicode.h"
#include "worker/api/consul/uuid.h"

#define QUOTED_BYTES_MAX 256
#define INDENT "    "

/* Go also escapes what means something in HTML. Beyond Go, this escapes all that could act on a terminal. */
static bool is_literal_in_json(uint32_t c)
{
	if (c < ' ' || c > '~')
		return c > '~' && !escape_is_needed(c);
	return c != '"' && c != '\\' && c != '<' && c != '>' && c != '&';
}

/* A page may need two million of these, for which printf is too slow. */
static void put_code_unit(struct buf *to, uint32_t unit)
{
	static const char digits[] = "0123456789abcdef";
	const char escape[] = { '\\', 'u', digits[unit >> 12 & 15], digits[unit >> 8 & 15],
		digits[unit >> 4 & 15], digits[unit & 15] };

	buf_append(to, bytes_of(escape, sizeof(escape)));
}

static void put_go_escape(struct buf *to, uint32_t c)
{
	if (c > 0xffff) {
		put_code_unit(to, 0xd800 + ((c - 0x10000) >> 10));
		c = 0xdc00 + (c & 0x3ff);
	}
	if (c == '"' || c == '\\')
		buf_append_text(to, c == '"' ? "\\\"" : "\\\\");
	else if (c == '\n' || c == '\r' || c == '\t')
		buf_append_text(to, c == '\n' ? "\\n" : c == '\r' ? "\\r" : "\\t");
	else
		put_code_unit(to, c);
}

void consul_put_string(struct buf *to, struct bytes text)
{
	size_t written = 0;

	buf_append_text(to, "\"");
	for (size_t at = 0; at < text.size;) {
		uint32_t c;
		size_t size = unicode_read(bytes_from(text, at), &c);

		if (size == 0 || !is_literal_in_json(c)) {
			buf_append(to, bytes_between(text, written, at));
			put_go_escape(to, size == 0 ? 0xfffd : c);
			written = at + MAX(size, 1);
		}
		at += MAX(size, 1);
	}
	if (written < text.size)
		buf_append(to, bytes_from(text, written));
	buf_append_text(to, "\"");
}

void consul_put_entry(struct buf *to, const struct kv_record *record)
{
	buf_append_text(to, "{\"LockIndex\":");
	text_put_number(to, record->lock_index);
	buf_append_text(to, ",\"Key\":");
	consul_put_string(to, record->key);
	buf_append_text(to, ",\"Flags\":");
	text_put_number(to, record->flags);
	if (record->value.size == 0) {
		buf_append_text(to, ",\"Value\":null");
	} else {
		buf_append_text(to, ",\"Value\":\"");
		text_put_base64(to, record->value);
		buf_append_text(to, "\"");
	}
	if (record->lease != 0) {
		buf_append_text(to, ",\"Session\":\"");
		consul_put_uuid(to, record->lease);
		buf_append_text(to, "\"");
	}
	buf_append_text(to, ",\"CreateIndex\":");
	text_put_number(to, record->create);
	buf_append_text(to, ",\"ModifyIndex\":");
	text_put_number(to, record->modify);
	buf_append_text(to, "}");
}

static void begin_indented_line(struct buf *to, unsigned depth)
{
	buf_append_text(to, "\n");
	while (depth-- > 0)
		buf_append_text(to, INDENT);
}

static bool begins_with_empty_container(struct bytes json)
{
	return bytes_begins(json, bytes_text("[]")) || bytes_begins(json, bytes_text("{}"));
}

void consul_put_indented(struct buf *to, struct bytes json, unsigned *depth)
{
	while (json.size > 0) {
		size_t size = begins_with_empty_container(json) ? 2 : json_token_size(json);
		int mark = size == 1 ? json.data[0] : 0;

		if (mark == ']' || mark == '}')
			begin_indented_line(to, --*depth);
		buf_append(to, bytes_of(json.data, size));
		if (mark == '[' || mark == '{')
			begin_indented_line(to, ++*depth);
		else if (mark == ',')
			begin_indented_line(to, *depth);
		else if (mark == ':')
			buf_append_text(to, " ");
		json = bytes_from(json, size);
	}
}

void consul_put_json(struct buf *to, struct bytes json, bool pretty, unsigned *depth)
{
	if (pretty)
		consul_put_indented(to, json, depth);
	else
		buf_append(to, json);
}

static bool is_printable_character(uint32_t c)
{
	/* Go counts the selectors of variants, which emoji have, as marks. */
	if (c < 0x80 || (c >= 0xfe00 && c <= 0xfe0f))
		return !unicode_is_control(c);
	return !unicode_is_control(c) && !unicode_is_space(c) && !unicode_is_invisible(c);
}

bool consul_is_printable(struct bytes text)
{
	for (size_t at = 0; at < text.size;) {
		uint32_t c;
		size_t size = unicode_read(bytes_from(text, at), &c);

		if (size > 0 && !is_printable_character(c))
			return false;
		at += MAX(size, 1);
	}
	return true;
}

void consul_put_quoted(struct buf *to, struct bytes text)
{
	buf_append_text(to, "\"");
	for (size_t at = 0; at < MIN(text.size, QUOTED_BYTES_MAX);) {
		uint32_t c;
		size_t size = unicode_read(bytes_from(text, at), &c);

		if (c == '"' || c == '\\')
			buf_printf(to, "\\%c", (char)c);
		else if (c >= '\a' && c <= '\r')
			buf_printf(to, "\\%c", "abtnvfr"[c - '\a']);
		else if (size == 0 || c < ' ')
			buf_printf(to, "\\x%02x", text.data[at]);
		else if (is_printable_character(c))
			buf_append(to, bytes_of(text.data + at, size));
		else
			buf_printf(to, c > 0xffff ? "\\U%08x" : "\\u%04x", c);
		at += MAX(size, 1);
	}
	buf_append_text(to, text.size > QUOTED_BYTES_MAX ? "...\"" : "\"");
}
