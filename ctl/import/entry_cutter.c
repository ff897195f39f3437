#include "ctl/import/entry_cutter.h"

#include <inttypes.h>

/* Each of the files that were appended to each other may begin with a byte order mark. */
static bool is_filler(const struct entry_cutter *a, uint8_t c)
{
	return c != '\0' && strchr(a->place == CUTTER_OUTSIDE ? " \t\r\n,\ufeff" : " \t\r\n,", c) != NULL;
}

static bool scan_between_entries(struct entry_cutter *a, uint8_t c)
{
	if (c != (a->place == CUTTER_OUTSIDE ? '[' : ']'))
		return is_filler(a, c);
	a->place = a->place == CUTTER_OUTSIDE ? CUTTER_IN_ARRAY : CUTTER_OUTSIDE;
	return true;
}

/* Returns whether the entry ends here. */
static bool scan_within_entry(struct entry_cutter *a, uint8_t c)
{
	buf_append(&a->entry, bytes_of(&c, 1));
	if ((c != '}' && c != ']') || !json_scan_object(&a->scan, buf_bytes(&a->entry)))
		return false;
	a->place = CUTTER_IN_ARRAY;
	return true;
}

static enum cut_result scan_array_byte(struct entry_cutter *a, uint8_t c, struct buf *why)
{
	a->line_ends += c == '\n';
	if (a->place == CUTTER_IN_ARRAY && c == '{') {
		buf_clear(&a->entry);
		a->entry_line = a->line_ends + 1;
		a->scan = (struct json_scan){ 0 };
		a->place = CUTTER_IN_ENTRY;
	}
	if (a->place != CUTTER_IN_ENTRY) {
		if (scan_between_entries(a, c))
			return CUT_INCOMPLETE;
		buf_printf(why, "line %" PRIu64 " has %s (byte 0x%02X)", a->line_ends + 1,
		    a->place == CUTTER_OUTSIDE ? "text after the end of the array"
					       : "something in the array that is not an object",
		    c);
		return CUT_REFUSED;
	}
	if (scan_within_entry(a, c))
		return CUT_ENTRY;
	if (a->entry.size < ENTRY_TEXT_BYTES_MOST)
		return CUT_INCOMPLETE;
	buf_printf(why, "the entry at line %" PRIu64 " does not end within %u bytes", a->entry_line,
	    ENTRY_TEXT_BYTES_MOST);
	return CUT_REFUSED;
}

enum cut_result entry_cutter_next(struct entry_cutter *a, struct bytes *piece, bool last, struct buf *why)
{
	enum cut_result result = CUT_INCOMPLETE;

	while (result == CUT_INCOMPLETE && piece->size > 0) {
		result = scan_array_byte(a, piece->data[0], why);
		*piece = bytes_from(*piece, 1);
	}
	if (result != CUT_INCOMPLETE || !last || a->place == CUTTER_OUTSIDE)
		return result;
	if (a->place == CUTTER_IN_ARRAY)
		buf_printf(
		    why, "the input ends at line %" PRIu64 ", before its array is closed", a->line_ends + 1);
	else
		buf_printf(why,
		    "the entry at line %" PRIu64
		    " has no end: the input is cut off, or lacks a quotation mark or a brace",
		    a->entry_line);
	return CUT_REFUSED;
}

void entry_cutter_fini(struct entry_cutter *a)
{
	buf_free(&a->entry);
}
