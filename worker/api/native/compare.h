#ifndef WORKER_API_NATIVE_COMPARE_H
#define WORKER_API_NATIVE_COMPARE_H

#include "worker/api/json/json_field.h"

/* Parses a compare of a transaction, such as {"key":"k","modify":{"=":5}}, and appends its guard. Errors: ERR_BAD_REQUEST,
 * ERR_TOO_LARGE. */
enum err native_take_compare(struct operation *op, json_t *compare, struct buf *guards);

#endif
