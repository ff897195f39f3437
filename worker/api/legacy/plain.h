#ifndef WORKER_API_LEGACY_PLAIN_H
#define WORKER_API_LEGACY_PLAIN_H

#include <jansson.h>

#include "worker/api/dialect.h"

/*
 * Helpers for the dialects of other servers: short texts, raw values, forms, and JSON objects of strings.
 */

/* The headers that a write of keys honours. */
#define PLAIN_WRITES (HEADER_IF_MATCH | HEADER_IF_NONE_MATCH | HEADER_IDEMPOTENCY_KEY | HEADER_FENCE)

#define PLAIN_TEXT "text/plain; charset=utf-8"
#define PLAIN_JSON "application/json"

/* --- requests --- */

/* Appends the decoded value of the first parameter with this name. Ignores parameters with invalid encoding. Returns
 * false if there is none. */
bool plain_parameter(struct bytes query, const char *name, struct buf *to);
/* The same, but searches the body first if that is a form. */
bool plain_form(const struct request *q, const char *name, struct buf *to);

/* Parses the body, which must be a JSON object whose values are strings, and lends it to `take`. Errors: those of
 * json_body() and of `take`. */
enum err plain_take_object(
    const struct request *q, struct operation *op, enum err (*take)(json_t *object, struct operation *op));
/* Returns the value of a member, borrowed from the object; empty if there is none. */
struct bytes plain_member(json_t *object, const char *name);

/* Check op->key, and make the operation a write or a read of it. `in_path`: see operation_check_key(). */
enum err plain_parse_put(struct operation *op, struct bytes value);
enum err plain_parse_delete(struct operation *op, bool in_path);
enum err plain_parse_get(struct operation *op, bool in_path);

/* --- responses --- */

/* Finds the value in the answer to a read of one key. Returns false if the key is absent. Also returns false if the
 * answer is malformed: then `error` was called, and out->status is set. */
bool plain_found(const struct answer *a, void (*error)(const struct answer *a, struct response *out),
    struct response *out, struct bytes *value);
/* Returns a copy of the answer with an error: the value is not UTF-8, so JSON can't hold it. */
struct answer plain_unfit(const struct answer *a);
/* Renders the raw value, with a Content-Type that depends on its bytes. */
void plain_render_value(struct bytes value, struct response *out);
/* Renders the content of out->own, followed by this text. Copies the text. */
void plain_text(struct response *out, int status, const char *text);
/* Renders status 200 without a body. */
void plain_render_empty(const struct answer *a, struct response *out);
/* Adds the headers that all errors have. */
void plain_error_headers(const struct answer *a, struct response *out);
/* Appends a sentence about the error, without a line end. Errors about the leader have the wording of the original
 * servers. */
void plain_put_reason(const struct answer *a, struct buf *to);
/* Renders the error as a status and a line of text. */
void plain_error(const struct answer *a, struct response *out);

#endif
