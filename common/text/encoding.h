#ifndef COMMON_TEXT_ENCODING_H
#define COMMON_TEXT_ENCODING_H

#include "common/buf.h"

/*
 * People's text is UTF-8, with or without a byte order mark, and its lines end with LF or CR LF (docs/decisions/0043).
 *
 * On failure these functions append a sentence like "line 3 is not UTF-8 (byte 0xE9); convert it with ..." to *why. It never
 * quotes the text, which may be secret.
 */

/* Returns the text without its byte order mark. Borrows. */
struct bytes encoding_skip_mark(struct bytes text);

/* Is the text UTF-8 without a NUL? `line` is the number of its first line. */
bool encoding_check(struct bytes text, uint64_t line, struct buf *why);

/* Checks one line, and takes its end off. Any line may begin with a mark, because people append one file to another. */
bool encoding_read_line(struct bytes *line, uint64_t number, struct buf *why);
/* The same for a whole file, which it appends with LF after each line. */
bool encoding_read_lines(struct bytes raw, struct buf *to, struct buf *why);

/* Returns the text without the blanks (unicode_trim()) and the straight quotation marks around it. The marks of "a", "b" stay,
 * because they belong to the items. Borrows. */
struct bytes encoding_strip(struct bytes text);
bool encoding_begins_with_quote(struct bytes text);
/* A word processor has put it there, so it is neither a quotation mark nor a part of the value. Refuse it with ENCODING_CURLY. */
bool encoding_begins_with_curly_quote(struct bytes text);
#define ENCODING_CURLY "begins with a typographic quotation mark; use straight ones, or none"

/* Appends the one word of ASCII that a file or a variable holds, such as a token, as encoding_strip() leaves it. The sentence in
 * *why begins with "it" or "line". */
bool encoding_read_word(struct bytes raw, struct buf *to, struct buf *why);

#endif
