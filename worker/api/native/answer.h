#ifndef WORKER_API_NATIVE_ANSWER_H
#define WORKER_API_NATIVE_ANSWER_H

#include <jansson.h>

#include "worker/api/dialect.h"

/*
 * Helpers for all answers of the native dialect.
 */

/* Adds the headers of every answer: Holdfast-Revision, Holdfast-Age, Holdfast-Replayed. */
void native_headers(const struct answer *a, struct response *out);
/* Completes a JSON answer whose body is already in out->own: adds the final newline, the status and all headers. */
void native_finish_json(const struct answer *a, int status, struct response *out);
/* The same, with this document as the body. Takes over the document. */
void native_finish_document(json_t *document, const struct answer *a, int status, struct response *out);
/* Sets *step to the result of the first step; requests for one key have only one. Returns false if there is none. */
bool native_first_step(const struct answer *a, struct kv_step_result *step);

/* Renders an error. */
void native_error(const struct answer *a, struct response *out);
/* Renders an internal error, because the answer's result does not match the request. A write may have been
 * applied. */
void native_render_malformed(const struct answer *a, struct response *out);

#endif
