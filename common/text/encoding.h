#ifndef COMMON_TEXT_ENCODING_H
#define COMMON_TEXT_ENCODING_H

#include "common/buf.h"

/*
 * Text as editors and shells save it: UTF-8, UTF-16 or UTF-32, with or without a byte order mark, its lines ended by
 * LF, CR LF or CR. All that people write enters through here, and leaves as UTF-8 without a mark.
 *
 * On failure these functions append a sentence like "line 3 is not UTF-8 (byte 0xE9)" to *why. It never quotes the
 * text, which may be secret.
 */

/* Reads a document in one encoding, such as a JSON body. Line ends stay as they are. *out borrows from `raw` if that is
 * UTF-8, and else from *scratch. Doesn't check that such text is valid: see encoding_check(). */
bool encoding_read_document(struct bytes raw, struct buf *scratch, struct bytes *out, struct buf *why);

/* Is the text UTF-8 without a NUL? `line` is the number of its first line. */
bool encoding_check(struct bytes text, uint64_t line, struct buf *why);

/* Appends a whole file, with LF after each line. Each line may have an encoding of its own, because people append one
 * file to another. Refuses NUL. Other bytes that are not UTF-8 pass, as a comment or a path may have them. */
bool encoding_read_lines(struct bytes raw, struct buf *to, struct buf *why);

/* The same, for a file that is read piece by piece. Zeroed memory is the state at its beginning. */
struct line_decoder {
	uint8_t unit; /* bytes: 1, 2 or 4 */
	bool big_endian;
	uint64_t line; /* the number of the last line */
};
enum line_result { LINE_READ, LINE_INCOMPLETE, LINE_REFUSED };
/* Moves the first line of *raw to the end of *to, without its line end. `last` says that the file ends with *raw.
 * LINE_INCOMPLETE changes nothing: more bytes are needed, or none is left. */
enum line_result encoding_next_line(
    struct line_decoder *d, struct bytes *raw, bool last, struct buf *to, struct buf *why);
/* For a document in one encoding, whose lines may have any length. Moves all whole characters of *raw to the end of *to, with
 * their line ends. Returns false for UTF-16 or UTF-32 that is not valid, after it has moved what stands before the mistake. */
bool encoding_next_piece(struct line_decoder *d, struct bytes *raw, bool last, struct buf *to);

/* Returns the text without the spaces, invisible characters and quotation marks around it: straight or typographic,
 * single or double. The marks of "a", "b" stay, because they belong to the items. Borrows. */
struct bytes encoding_strip(struct bytes text);
/* Returns the mark that closes the quotation with which the text begins; NULL if there is none. Both have one size. */
const char *encoding_closing_quote(struct bytes text);

/* Appends the one word that a file or a variable holds, such as a token, without spaces, invisible characters and
 * quotation marks around it. The sentence in *why begins with "it" or "line". */
bool encoding_read_word(struct bytes raw, struct buf *to, struct buf *why);

#endif
