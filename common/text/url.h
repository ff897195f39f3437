#ifndef COMMON_TEXT_URL_H
#define COMMON_TEXT_URL_H

#include "common/buf.h"

/* The parts of a URL: percent-encoding, and the fields of a query. */

/* Appends the decoded bytes. Returns false if a '%' is not followed by two hexadecimal digits. In a query '+' stands
 * for a blank, because forms and most clients encode it so. In a path '+' stands for itself. */
bool text_percent_decode(struct bytes text, bool query, struct buf *to);
/* Appends the bytes, with all but letters, digits and "-._~" encoded. */
void percent_encode(struct buf *to, struct bytes b);
/* The same, but the characters of `kept` stay too. */
void percent_encode_except(struct buf *to, struct bytes b, const char *kept);
/* Appends the bytes, and encodes only the `marks` and those that are not printable ASCII. */
void percent_escape(struct buf *to, struct bytes b, const char *marks);

/* Removes the next "name=value" or "name" from the front of a query. Borrows; both parts are still encoded. Returns
 * false at the end of the query. */
bool text_query_next(struct bytes *query, struct bytes *name, struct bytes *value);

/* Returns HOST[:PORT] as it is written, with a user if there is one: all between "://", or else the beginning, and the next '/'. Borrows. */
struct bytes url_authority(struct bytes url);
/* Returns the URL for a message: without its user part, and with "?..." for its query, because both may have secrets. The caller frees it. */
char *url_without_secrets(const char *url);

#endif
