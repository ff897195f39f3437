#include "common/text/unicode.h"

struct characters {
	uint32_t first, last;
};

/* Both lists ascend, and end with a range above all characters. */
static const struct characters spaces[] = { { 0x09, 0x0d }, { 0x20, 0x20 }, { 0x85, 0x85 }, { 0xa0, 0xa0 },
	{ 0x1680, 0x1680 }, { 0x2000, 0x200a }, { 0x2028, 0x2029 }, { 0x202f, 0x202f }, { 0x205f, 0x205f },
	{ 0x3000, 0x3000 }, { UINT32_MAX, UINT32_MAX } };

static const struct characters invisibles[] = { { 0xad, 0xad }, { 0x34f, 0x34f }, { 0x61c, 0x61c },
	{ 0x115f, 0x1160 }, { 0x17b4, 0x17b5 }, { 0x180b, 0x180f }, { 0x200b, 0x200f }, { 0x202a, 0x202e },
	{ 0x2060, 0x206f }, { 0x3164, 0x3164 }, { 0xfe00, 0xfe0f }, { 0xfeff, 0xfeff }, { 0xffa0, 0xffa0 },
	{ 0xfff0, 0xfff8 }, { 0x1bca0, 0x1bca3 }, { 0x1d173, 0x1d17a }, { 0xe0000, 0xe0fff },
	{ UINT32_MAX, UINT32_MAX } };

static bool is_in_ranges(uint32_t c, const struct characters *list)
{
	while (c > list->last)
		list++;
	return c >= list->first;
}

bool unicode_is_control(uint32_t c)
{
	return c < 0x20 || (c >= 0x7f && c < 0xa0);
}

bool unicode_is_space(uint32_t c)
{
	return is_in_ranges(c, spaces);
}

bool unicode_is_invisible(uint32_t c)
{
	return is_in_ranges(c, invisibles);
}

/* Returns the size of the first character if it is a space or invisible, else 0. */
static size_t blank_size(struct bytes text)
{
	uint32_t c = 0;
	size_t size = text.size > 0 ? unicode_read(text, &c) : 0;

	return unicode_is_space(c) || unicode_is_invisible(c) ? size : 0;
}

struct bytes unicode_trim(struct bytes text)
{
	struct bytes rest = text;

	for (size_t size; (size = blank_size(rest)) > 0;)
		rest = bytes_from(rest, size);
	/* The last character has one to four bytes. */
	for (size_t size = 1; size <= 4 && size <= rest.size; size++)
		if (blank_size(bytes_of(rest.data + rest.size - size, size)) == size) {
			rest.size -= size;
			size = 0;
		}
	return bytes_of(rest.size > 0 ? rest.data : text.data, rest.size);
}

static const char *name_hidden(uint32_t c)
{
	switch (c) {
	case 0:
		return "a NUL";
	case '\t':
		return "a tab";
	case '\n':
	case '\r':
		return "a line break";
	case 0xa0:
	case 0x202f:
		return "a no-break space";
	case 0x200b:
		return "a zero-width space";
	case 0xfeff:
		return "a byte order mark";
	default:
		break;
	}
	if (unicode_is_control(c))
		return "a control character";
	if (unicode_is_invisible(c))
		return "an invisible character";
	return c != ' ' && unicode_is_space(c) ? "an unusual space" : NULL;
}

bool unicode_find_hidden(struct bytes text, struct buf *name)
{
	for (size_t at = 0, size; at < text.size; at += size + (size == 0)) {
		uint32_t c;

		size = unicode_read(bytes_from(text, at), &c);
		if (size > 0 && name_hidden(c) != NULL) {
			buf_printf(name, "%s (U+%04X)", name_hidden(c), c);
			return true;
		}
	}
	return false;
}
