#include "worker/api/json/json_writer.h"

#include "common/text/base64.h"
#include "common/text/escape.h"
#include "common/text/json_string.h"
#include "common/text/text.h"

static struct buf *begin_json_value(struct json_writer *w)
{
	if (w->after_value)
		buf_append_text(w->to, ",");
	w->after_value = true;
	return w->to;
}

void json_write_begin(struct json_writer *w, char bracket)
{
	buf_append(begin_json_value(w), bytes_of(&bracket, 1));
	w->after_value = false;
}

void json_write_end(struct json_writer *w, char bracket)
{
	buf_append(w->to, bytes_of(&bracket, 1));
	w->after_value = true;
}

struct json_writer *json_write_name(struct json_writer *w, const char *name)
{
	buf_append_text(begin_json_value(w), "\"");
	buf_append_text(w->to, name);
	buf_append_text(w->to, "\":");
	w->after_value = false;
	return w;
}

void json_write_text(struct json_writer *w, struct bytes text)
{
	struct buf escaped = { 0 };

	if (text_put_json(begin_json_value(w), text))
		return;
	escape_text(&escaped, text, "");
	text_put_json(w->to, buf_bytes(&escaped));
	buf_free(&escaped);
}

void json_write_base64(struct json_writer *w, struct bytes data)
{
	buf_append_text(begin_json_value(w), "\"");
	text_put_base64(w->to, data);
	buf_append_text(w->to, "\"");
}

void json_write_bool(struct json_writer *w, bool value)
{
	buf_append_text(begin_json_value(w), value ? "true" : "false");
}

static void put_json_integer(struct buf *to, uint64_t value, bool is_signed)
{
	bool negative = is_signed && value > INT64_MAX;

	if (negative)
		buf_append_text(to, "-");
	text_put_number(to, negative ? 0 - value : value);
}

void json_write_number(struct json_writer *w, int64_t value)
{
	put_json_integer(begin_json_value(w), (uint64_t)value, true);
}

void json_write_digits(struct json_writer *w, uint64_t value, bool is_signed)
{
	buf_append_text(begin_json_value(w), "\"");
	put_json_integer(w->to, value, is_signed);
	buf_append_text(w->to, "\"");
}
