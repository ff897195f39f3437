#ifndef COMMON_TEXT_UNICODE_H
#define COMMON_TEXT_UNICODE_H

#include "common/buf.h"

/* Characters: their form in UTF-8, and the kinds that people cannot see. */

/* Reads the first character of a text that is not empty. Returns its size, or 0 if it is not UTF-8 (RFC 3629 §4). */
static inline size_t unicode_read(struct bytes text, uint32_t *out);

/* U+0000 to U+001F, and U+007F to U+009F. */
bool unicode_is_control(uint32_t c);
/* Has the property White_Space, like the tab, the line feed and the no-break space. */
bool unicode_is_space(uint32_t c);
/* Has the property Default_Ignorable_Code_Point, like the byte order mark and the controls of direction. */
bool unicode_is_invisible(uint32_t c);

/* Returns the text without spaces and invisible characters at its ends. Borrows. */
struct bytes unicode_trim(struct bytes text);
/* Finds the first control, invisible character, or space other than U+0020. Appends a name like "a no-break space
 * (U+00A0)" to *name. False if there is none. */
bool unicode_find_hidden(struct bytes text, struct buf *name);

/* --- inline, because each byte of a JSON answer passes here --- */

static inline size_t unicode_read(struct bytes text, uint32_t *out)
{
	uint32_t c = text.data[0];
	size_t size = c < 0xe0 ? 2 : c < 0xf0 ? 3 : 4;

	*out = c;
	if (c < 0x80)
		return 1;
	if (c < 0xc2 || c > 0xf4 || size > text.size)
		return 0;
	c &= 0x7fu >> size;
	for (size_t i = 1; i < size; i++) {
		if ((text.data[i] & 0xc0) != 0x80)
			return 0;
		c = c << 6 | (text.data[i] & 0x3f);
	}
	if ((size == 3 && c < 0x800) || (size == 4 && c < 0x10000) || c > 0x10ffff ||
	    (c >= 0xd800 && c <= 0xdfff))
		return 0;
	*out = c;
	return size;
}

#endif
