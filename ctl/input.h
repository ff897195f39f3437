#ifndef CTL_INPUT_H
#define CTL_INPUT_H

#include <stdio.h>

#include "common/buf.h"

/* Files that the user names. NULL and "-" mean standard input. A failure ends the process. */

/* No node accepts a larger body. */
#define INPUT_BYTES_MOST (16u << 20)

/* Appends the whole file, which may have `most` bytes. */
void input_read(const char *path, size_t most, struct buf *to);

#endif
