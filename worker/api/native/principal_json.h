#ifndef WORKER_API_NATIVE_PRINCIPAL_JSON_H
#define WORKER_API_NATIVE_PRINCIPAL_JSON_H

#include "worker/api/json/json_field.h"

/* What the routes about principals share. */

/* Takes an array of names, which may be NULL. *roles must be empty, and then borrows from op->to. */
enum err principal_take_roles(struct operation *op, json_t *array, struct bytes *roles);
/* Appends a principal as an object that is still open. False: its grants are malformed. */
bool principal_open_json(struct buf *to, const struct kv_principal *p);

#endif
