#ifndef COMMON_TEXT_BASE64_H
#define COMMON_TEXT_BASE64_H

#include "common/buf.h"

/* Base64 (RFC 4648). */

/* Appends the base64 form with padding (RFC 4648 §4). */
void text_put_base64(struct buf *to, struct bytes from);
/* Appends the decoded bytes. Returns false for any form that text_put_base64() would not make. */
bool text_base64_decode(struct bytes text, struct buf *to);

enum base64_leniency {
	BASE64_WRAPPED, /* CR and LF, which many encoders write, may stand anywhere; Consul reads this */
	BASE64_LOOSE, /* also the alphabet of URLs, no padding, and unused bits that are set; some build of etcd reads each */
};

/* Like text_base64_decode(), but accepts more forms. On failure *bad is the offset for Go's "illegal base64 data at input byte N".
 * For BASE64_WRAPPED that offset does not count the line ends. */
bool text_base64_decode_leniently(
    struct bytes text, enum base64_leniency leniency, struct buf *to, size_t *bad);

#endif
