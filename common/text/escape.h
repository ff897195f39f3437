#ifndef COMMON_TEXT_ESCAPE_H
#define COMMON_TEXT_ESCAPE_H

#include "common/buf.h"

/*
 * Users' text on its way to a terminal, a log or a message. A character is unsafe if it could move the cursor, end the
 * line, reorder the text around it, or hide. The joiners and selectors that scripts and emoji need are safe.
 */

bool escape_is_needed(uint32_t c);

/* Appends the text. Unsafe characters, bytes that are not UTF-8, and the backslash become \xNN, byte by byte. The ASCII
 * characters in `kept` stay as they are. */
void escape_text(struct buf *to, struct bytes text, const char *kept);
/* Appends the text between quotation marks. It escapes those inside too, so that no part of it passes for a further fact of a line. */
void escape_quoted(struct buf *to, struct bytes text);

/* Appends JSON that is already encoded. Unsafe characters above U+007E become \uNNNN, so its meaning is the same. */
void escape_json(struct buf *to, struct bytes json);
/* Appends one \uNNNN, or a pair of them. */
void escape_json_character(struct buf *to, uint32_t c);

#endif
