#ifndef WORKER_API_NATIVE_STEP_H
#define WORKER_API_NATIVE_STEP_H

#include "worker/api/json/json_field.h"
#include "worker/api/native/outline.h"

/* The steps of a transaction. Each function parses the object behind the name of the step, appends to `steps`, and fills in
 * a zeroed outline. Errors: ERR_BAD_REQUEST, ERR_TOO_LARGE. */
enum err native_take_put(struct operation *op, json_t *put, struct buf *steps, struct outline *o);
enum err native_take_delete(struct operation *op, json_t *del, struct buf *steps, struct outline *o);
enum err native_take_get(struct operation *op, json_t *get, struct buf *steps, struct outline *o);
enum err native_take_list(struct operation *op, json_t *list, struct buf *steps, struct outline *o);

/* Removes the time and the author from a put, so that a record can be put back as it was read. The cluster alone sets them. */
void native_drop_byline(json_t *put);

#endif
