#ifndef COMMON_TEXT_TIMESTAMP_H
#define COMMON_TEXT_TIMESTAMP_H

#include "common/buf.h"

/* Times of day in the form of RFC 3339, as milliseconds since 1970 in UTC. */

/* Parses a text such as 2026-12-26T18:03:09.123+01:00. The offset is required, and digits after the third of a fraction are
 * dropped. A blank or a '+' may stand for the T, as in a query. An earlier time than 1970 gives 0. */
bool timestamp_parse(struct bytes text, uint64_t *ms);
/* Appends a text such as 2026-12-26T17:03:09.123Z. */
void timestamp_put(struct buf *to, uint64_t ms);

#endif
