#ifndef CTL_INPUT_H
#define CTL_INPUT_H

#include <stdio.h>

#include "common/buf.h"

/* Files that the user names. NULL and "-" mean standard input. A failure ends the process. */

/* No node accepts a larger body. */
#define INPUT_BYTES_MOST (16u << 20)

bool path_is_standard(const char *path);
FILE *input_open(const char *path);
/* 0 if it is not known. */
uint64_t input_size(FILE *f);
/* Replaces *line by the next line, with its line feed. False at the end. */
bool input_line(FILE *f, struct buf *line);
/* Appends the whole file, which may have `most` bytes. */
void input_read(const char *path, size_t most, struct buf *to);

#endif
