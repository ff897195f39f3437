#ifndef WORKER_API_NATIVE_RANGE_H
#define WORKER_API_NATIVE_RANGE_H

#include "worker/api/operation.h"

/*
 * The steps that get, list and delete keys, whether a query or a transaction asks for them. The keys are in op->key, op->to
 * and op->after. A step gets only the flags that it needs, so that nodes of a lower feature level understand it.
 */

/* Chooses the scope of a range by the bounds that the request has. Without any, it is the empty prefix. Error:
 * ERR_BAD_REQUEST. */
enum err native_range_scope(struct operation *op, bool prefix, bool interval, enum kv_scope *scope);
/* Error: ERR_BAD_REQUEST if op->key lies above op->to, unless that end is open. */
enum err native_range_check_order(struct operation *op);
/* Returns the `limit` of a step that reads a page. */
uint32_t native_page_limit(const struct extent *extent);

/* Each appends to `steps`. */
void native_add_get(struct buf *steps, const struct operation *op, const struct shape *shape);
/* A list with a count is two steps: the page, then the count. Error: ERR_BAD_REQUEST if op->separator does not fit. */
enum err native_add_list(
    struct buf *steps, struct operation *op, const struct shape *shape, const struct extent *extent);
/* Error: ERR_BAD_REQUEST for an interval with an open end. */
enum err native_add_delete(
    struct buf *steps, struct operation *op, const struct shape *shape, const struct extent *extent);

#endif
