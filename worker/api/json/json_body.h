#ifndef WORKER_API_JSON_JSON_BODY_H
#define WORKER_API_JSON_JSON_BODY_H

#include <jansson.h>

#include "worker/api/operation.h"

/* JSON in the bodies of requests and responses. */

/* Parses a body, which may have a byte order mark. `flags` are further flags of jansson. The caller decrefs *out, which
 * is NULL after an error. ERR_BAD_REQUEST, also for an object with the same name twice, and for too many levels.
 * ERR_TOO_LARGE: it has more values than any route takes. Both limits are checked before anything is built. */
enum err json_body(struct bytes body, size_t flags, struct operation *op, json_t **out);
/* Appends the document with these flags of jansson, and decrefs it. Escapes what could act on a terminal. */
void json_put(json_t *document, size_t flags, struct buf *to);

#endif
