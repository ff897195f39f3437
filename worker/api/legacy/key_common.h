#ifndef WORKER_API_LEGACY_KEY_COMMON_H
#define WORKER_API_LEGACY_KEY_COMMON_H

#include "worker/api/legacy/plain.h"

/*
 * Helpers of hraft, raftdb and raft-kv-demo. key.h has their routes.
 */

/* Renders an error. Errors in the request have only a status, as on the original servers. */
void key_error(const struct answer *a, struct response *out);
/* Decodes the key in a path into op->key. It must be a single segment. */
enum err key_take_segment(struct bytes rest, struct operation *op);

#endif
