#ifndef WORKER_API_JSON_JSON_LOAD_H
#define WORKER_API_JSON_JSON_LOAD_H

#include <jansson.h>

#include "common/buf.h"

/* Makes jansson wipe all memory that it frees, because a body may hold a token. Call it once, before any other use of jansson. */
void json_load_init(void);

/*
 * Does what json_loadb() does with JSON_REJECT_DUPLICATES and these flags, also for a malformed text. jansson reads a string
 * byte by byte, which would take a third of the time of a load by batches. So long values without escapes pass it by.
 */
json_t *json_load_text(struct bytes text, size_t flags, json_error_t *error);

/*
 * Translates a common mistake of syntax for Go's sentence "invalid character 'c' CONTEXT", which etcd and Consul answer with.
 * Returns the context, and sets *unexpected to that character. Returns NULL for any other error.
 */
const char *json_go_context(const json_error_t *error, char *unexpected);
#define JSON_GO_BEFORE_VALUE "looking for beginning of value"

#endif
