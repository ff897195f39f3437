#ifndef COMMON_NET_PEM_H
#define COMMON_NET_PEM_H

#include "common/buf.h"

/* Appends the blocks of a PEM file (RFC 7468) in the strict form, because OpenSSL skips all others without a word. The
 * file may have any encoding of encoding.h. Its blocks may be indented, quoted, on one line, or follow each other
 * without a line break. Text between them, and blocks that are commented out with # or ;, are left out. If a block is
 * damaged, appends a sentence that begins with "line" to *why. */
bool pem_read(struct bytes raw, struct buf *to, struct buf *why);

#endif
