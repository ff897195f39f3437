#include "ctl/entry_cutter.h"

#include <inttypes.h>

/* A byte beyond ASCII cannot begin an entry. It belongs to a byte order mark, or to a space that an editor has put in. */
static bool is_filler(uint8_t c)
{
	return c == ' ' || c == '\t' || c == '\n' || c == '\r' || c == ',' || c >= 0x80;
}

static bool take_between_entries(struct entry_cutter *a, uint8_t c)
{
	if (a->depth == 1 && c == '{') {
		buf_clear(&a->entry);
		buf_append_text(&a->entry, "{");
		a->entry_line = a->line_ends + 1;
		a->depth++;
		return true;
	}
	if (c == (a->depth == 0 ? '[' : ']')) {
		a->depth = 1 - a->depth;
		return true;
	}
	return is_filler(c);
}

/* Returns whether the entry ends here. */
static bool take_within_entry(struct entry_cutter *a, uint8_t c)
{
	*buf_reserve(&a->entry, 1) = c;
	a->entry.size++;
	if (a->escaped) {
		a->escaped = false;
	} else if (a->in_string) {
		a->escaped = c == '\\';
		a->in_string = c != '"';
	} else {
		a->in_string = c == '"';
		a->depth += c == '{';
		a->depth -= c == '}';
	}
	return a->depth == 1;
}

static enum cut_result take_array_byte(struct entry_cutter *a, uint8_t c, struct buf *why)
{
	a->line_ends += c == '\r' || (c == '\n' && a->previous != '\r');
	a->previous = c;
	if (a->depth <= 1) {
		if (take_between_entries(a, c))
			return CUT_INCOMPLETE;
		buf_printf(why, "line %" PRIu64 " has %s", a->line_ends + 1,
		    a->depth == 0 ? "text after the end of the array"
				  : "something in the array that is no object");
		return CUT_REFUSED;
	}
	if (take_within_entry(a, c))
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
		result = take_array_byte(a, piece->data[0], why);
		*piece = bytes_of(piece->data + 1, piece->size - 1);
	}
	if (result != CUT_INCOMPLETE || !last || a->depth == 0)
		return result;
	if (a->depth == 1)
		buf_printf(
		    why, "the input ends at line %" PRIu64 ", before its array does", a->line_ends + 1);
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
