#ifndef WORKER_API_CONDITION_H
#define WORKER_API_CONDITION_H

#include "worker/api/operation.h"

/*
 * If-Match and If-None-Match (RFC 9110 §13.1). Each is "*" or a list of entity tags, on one line or several. The tag of a
 * key is the revision of its last change, so any other tag matches nothing. The only error is ERR_BAD_REQUEST.
 */

/* Adds the conditions as guards to the complete kv_txn of a write. If there are any, it must have exactly one step. */
enum err condition_add_guards(struct operation *op, const struct request *q);

/* Keeps the conditions of a read in op->note. */
enum err condition_note(struct operation *op, const struct request *q);
/* Evaluates them for a key that exists. Returns the status: 200, 304 or 412. */
int condition_status(const struct note *note, uint64_t modify);

#endif
