#ifndef CTL_IO_TARBALL_H
#define CTL_IO_TARBALL_H

#include <stdio.h>

#include "common/buf.h"

/* Writes a small .tar.gz in GNU's format. It is collected in memory, in a buffer that starts empty. */

/* Appends a file that only its owner may read. */
void tarball_add(struct buf *tarball, const char *path, struct bytes content);
/* Compresses it into `to`, and frees it. A failure ends the process. */
void tarball_finish(struct buf *tarball, FILE *to);

#endif
