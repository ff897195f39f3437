#ifndef WORKER_DIALECTS_NATIVE_RESULT_H
#define WORKER_DIALECTS_NATIVE_RESULT_H

#include "worker/dialects/dialect.h"

/*
 * The results of steps as JSON. This does not use jansson, which blocked the worker for 22 ms with a page of 2 MiB.
 */

/* Takes the result of one step of this kind from `results`, and appends it as members of an object, without braces. The
 * kind is PUT, DELETE, DELETE_RANGE, GET or RANGE. Returns false if the results are not what the request asked for. */
bool native_put_result(
    struct buf *to, enum kv_step_kind kind, const struct shape *shape, struct reader *results);

/* Appends, likewise, all that a GET of the key would tell. The record of a deletion has no value. */
void native_put_record(struct buf *to, const struct kv_record *r);
/* Appends the text, then the number. */
void native_put_number(struct buf *to, const char *before, uint64_t number);

/* Begins a body with {"revision":N, and a comma. */
void native_begin_body(struct response *out, uint64_t revision);
/* Closes that body and completes the response. If the results were not `good`, it becomes an internal error. */
void native_end_body(const struct answer *a, bool good, struct response *out);

#endif
