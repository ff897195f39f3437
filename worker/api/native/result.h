#ifndef WORKER_API_NATIVE_RESULT_H
#define WORKER_API_NATIVE_RESULT_H

#include "worker/api/dialect.h"

/*
 * The results of steps as JSON. This does not use jansson, which blocked the worker for 22 ms with a page of 2 MiB.
 */

/* Takes the result of one step of this kind from `results`, and appends it as members of an object, without braces. The
 * kind is PUT, DELETE, DELETE_RANGE, GET or RANGE. Returns false if the results are not what the request asked for. */
bool native_put_result(
    struct buf *to, enum kv_step_kind kind, const struct shape *shape, struct reader *results);

/* Appends, likewise, all that a GET of the key would tell. The record of a deletion has no value. */
void native_put_record(struct buf *to, const struct kv_record *r);
/* The same, with or without the value. */
void native_put_typed_record(struct buf *to, const struct kv_record *r, bool keys_only);
/* Appends the text, then the number. */
void native_put_number(struct buf *to, const char *before, uint64_t number);
/* The same for the id of a lease. It is a string, because many parsers of JSON round large numbers. */
void native_put_lease_id(struct buf *to, const char *before, uint64_t id);
/* Appends "name":text if the bytes are UTF-8, else "name64":base64. */
void native_put_bytes(struct buf *to, const char *name, struct bytes value);
/* Appends a comma, and the members that describe the holder of a lock. */
void native_put_holder(struct buf *to, uint64_t token, uint64_t lease, struct bytes value);
/* Closes an array of keys, and appends the member "next". */
void native_end_page(struct buf *to, bool more, struct bytes last);

/* Begins a body with {"revision":N, and a comma. */
void native_begin_body(struct response *out, uint64_t revision);
/* Closes that body and completes the response. If the results were not `good`, it becomes an internal error. */
void native_end_body(const struct answer *a, bool good, struct response *out);

#define NATIVE_TIME_MS_MAX UINT64_C(253402300799999) /* the end of the year 9999 */
/* Appends `before`, and the time as a string. */
void native_put_time(struct buf *to, const char *before, uint64_t wall_ms);
/* Appends the members "by" and "by_issuer", each after a comma, if there are such names. */
void native_put_person(struct buf *to, struct author author);
/* The same for a byline, with "expired". */
void native_put_author(struct buf *to, const struct byline *b);

#endif
