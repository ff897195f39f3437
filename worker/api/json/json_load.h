#ifndef WORKER_API_JSON_JSON_LOAD_H
#define WORKER_API_JSON_JSON_LOAD_H

#include <jansson.h>

#include "common/buf.h"

/*
 * Does what json_loadb() does with JSON_REJECT_DUPLICATES and these flags, also for a malformed text. jansson reads a string
 * byte by byte, which would take a third of the time of a load by batches. So long values without escapes pass it by.
 */
json_t *json_load_text(struct bytes text, size_t flags, json_error_t *error);
/* jansson has no integers above 2^63-1. Appends the text, in which those that are values of members with this name, in any case,
 * have become strings. */
void json_quote_large(struct bytes text, const char *name, struct buf *to);

#endif
