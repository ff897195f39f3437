#ifndef COMMON_NET_PEM_H
#define COMMON_NET_PEM_H

#include "common/buf.h"

/* Appends the blocks of a PEM file (RFC 7468), as OpenSSL reads and writes them. Text between them, and blocks whose lines are
 * commented out, are left out. OpenSSL skips a mangled block without a word, so this counts the blocks. If the file is refused, appends
 * a sentence that begins with "line" to *why. */
bool pem_read(struct bytes raw, struct buf *to, struct buf *why);
#define PEM_NEEDS_PASSPHRASE "begins a key that needs a passphrase"

/* Is it meant as PEM, even if pem_read() refuses it? For a file that may also be a secret of any bytes. */
bool pem_is_meant(struct bytes raw);

#endif
