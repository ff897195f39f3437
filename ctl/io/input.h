#ifndef CTL_IO_INPUT_H
#define CTL_IO_INPUT_H

#include <stdio.h>

#include "common/text/encoding.h"
#include "common/text/json_doc.h"

/* Files that the user names. NULL and "-" mean standard input. A failure ends the process. */

/* No node accepts a larger body. */
#define INPUT_BYTES_MOST (16u << 20)

bool path_is_standard(const char *path);
FILE *input_open(const char *path);
/* 0 if it is not known. */
uint64_t input_size(FILE *f);
/* Replaces *line by the next line, with its line feed. False at the end. */
bool input_line(FILE *f, struct buf *line);
/* Text that a person may have saved (encoding.h). Set `file` and zero the rest. What is borrowed is valid until the next call. */
struct text_input {
	FILE *file;
	struct buf ahead;
	size_t used; /* of `ahead` */
	bool ended;
	uint64_t number; /* of the last line */
	struct bytes line; /* the last line, without its end */
	struct bytes raw; /* the same as it is in the file */
};
/* Reads the next line. False at the end of the file, or if it has appended a sentence to *why. */
bool input_text_line(struct text_input *in, struct buf *why);
/* Before anything is taken: reads `ahead` until it has `least` bytes or the file ends, and returns that. */
struct bytes input_text_peek(struct text_input *in, size_t least);
/* Instead of lines: returns the next bytes, which are not checked and may be none. `ended` is set for the last ones. */
struct bytes input_text_piece(struct text_input *in);
void input_text_close(struct text_input *in);
/* Appends the whole file, which may have `most` bytes. */
void input_read(const char *path, size_t most, struct buf *to);
/* A small JSON document, which the caller owns. It is measured before its tree is built. NULL if it is refused; a sentence that begins
 * with "it" or "line" was then appended to *why. */
json_t *input_json(const char *path, struct buf *why);
/* The certificates of a PEM file, as a string that the caller owns. NULL if the path is. */
json_t *input_authorities(const char *path);
/* The key that an argument names; for "-", standard input. It may be empty only with --prefix. The caller frees it. */
struct buf input_key(const char *word);

#endif
