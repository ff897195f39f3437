#include "ctl/import/json_members.h"

#include <sys/param.h>

#include "common/text/text.h"
#include "common/text/json_scan.h"

bool json_begins_with(struct bytes value, char c)
{
	return value.size > 0 && value.data[0] == (uint8_t)c;
}

static struct bytes take_json_bytes(struct bytes *rest, size_t size)
{
	const struct bytes taken = bytes_of(rest->data, MIN(size, rest->size));

	*rest = json_skip_blanks(bytes_of(rest->data + taken.size, rest->size - taken.size));
	return taken;
}

/* Takes one of these marks and the value behind it off the text. The value is empty if there is no such mark. */
static struct bytes take_json_value(struct bytes *rest, const char *marks)
{
	struct json_scan scan = { 0 };

	if (rest->size == 0 || strchr(marks, rest->data[0]) == NULL)
		return bytes_text("");
	take_json_bytes(rest, 1);
	if (json_begins_with(*rest, '"'))
		scan.at = json_string_end(*rest, 1) + 1;
	else if (json_begins_with(*rest, '{') || json_begins_with(*rest, '['))
		json_scan_object(&scan, *rest);
	else
		while (scan.at < rest->size && strchr(",]} \t\r\n", rest->data[scan.at]) == NULL)
			scan.at++;
	return take_json_bytes(rest, scan.at);
}

bool json_next_member(struct bytes *rest, struct json_member *out)
{
	out->name = json_unquoted(take_json_value(rest, "{,"));
	out->value = take_json_value(rest, ":");
	return out->value.size > 0;
}

bool json_next_element(struct bytes *rest, struct bytes *out)
{
	*out = take_json_value(rest, "[,");
	return out->size > 0;
}

struct bytes json_find_member(struct bytes object, const char *name)
{
	for (struct json_member m; json_next_member(&object, &m);)
		if (text_is(m.name, name))
			return m.value;
	return bytes_text("");
}

struct bytes json_unquoted(struct bytes value)
{
	return value.size >= 2 && value.data[0] == '"' ? bytes_of(value.data + 1, value.size - 2) : value;
}

void json_put_compact(struct buf *to, struct bytes value)
{
	while (value.size > 0)
		buf_append(
		    to, take_json_bytes(&value, value.data[0] == '"' ? json_string_end(value, 1) + 1 : 1));
}
