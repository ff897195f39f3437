#ifndef COMMON_TEXT_BASE64_H
#define COMMON_TEXT_BASE64_H

#include "common/buf.h"

/* Base64 (RFC 4648). */

/* Appends the base64 form with padding (RFC 4648 §4). */
void text_put_base64(struct buf *to, struct bytes from);
/* Appends the decoded bytes. Returns false for any form that text_put_base64() would not make. */
bool text_base64_decode(struct bytes text, struct buf *to);

#endif
