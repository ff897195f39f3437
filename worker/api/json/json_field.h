#ifndef WORKER_API_JSON_JSON_FIELD_H
#define WORKER_API_JSON_JSON_FIELD_H

#include <jansson.h>

#include "worker/api/operation.h"

/*
 * The members of JSON objects in native requests. Bytes stand as text in a member NAME, or as base64 in NAME64. All errors
 * are ERR_BAD_REQUEST or ERR_TOO_LARGE, with the reason in op->why.
 */

/* The members that name a key, and those that name a range, as lists for field_check_names(). */
#define FIELDS_KEY "key, key64"
#define FIELDS_RANGE "prefix, prefix64, from, from64, to, to64"

/* Checks that this is an object, and that its members are among `names`, a list such as "if, then, else". */
enum err field_check_names(struct operation *op, json_t *object, const char *names);
/* Parses a body that is such an object, and lends it to `take`. An empty body counts as an empty object. */
enum err field_take_body(struct operation *op, struct bytes body, const char *names,
    enum err (*take)(struct operation *op, json_t *object));

/* Borrows the bytes of a string; empty for anything else. */
struct bytes field_text(json_t *string);
bool field_is(json_t *string, const char *word);
/* Sets `to` to the bytes of a string. `name` is for errors. */
enum err field_decode(struct operation *op, json_t *string, const char *name, bool base64, struct buf *to);

/* These members are required. They set op->key and `to`. */
enum err field_key(struct operation *op, json_t *object);
enum err field_value(struct operation *op, json_t *object, struct buf *to);

/* Sets `to` to the bytes of a member. It is empty if the member is absent. */
enum err field_optional(struct operation *op, json_t *object, const char *name, struct buf *to);
/* The same for a bound of a range, which has the limit of keys. */
enum err field_bound(struct operation *op, json_t *object, const char *name, struct buf *to);
/* Takes prefix, or from and to, into op->key and op->to. Without them the range has all keys. */
enum err field_range(struct operation *op, json_t *object, enum kv_scope *scope);
/* Takes a key or a range; one of them is required. */
enum err field_key_or_range(struct operation *op, json_t *object, enum kv_scope *scope);

/* Gives a put the member "flags", which is a decimal string or a number. */
enum err field_flags(struct operation *op, json_t *object, struct kv_step *put);

/* These leave their result unchanged if the member is absent. */
enum err field_switch(struct operation *op, json_t *object, const char *name, bool *on);
enum err field_positive(struct operation *op, json_t *object, const char *name, uint64_t *number);

#endif
