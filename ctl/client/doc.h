#ifndef CTL_CLIENT_DOC_H
#define CTL_CLIENT_DOC_H

#include <jansson.h>
#include <stdio.h>

#include "common/buf.h"

/* JSON documents of the API. The readers accept NULL, and give "", 0 or false for a missing or mistyped member. */

/* NULL if the text is not JSON. The caller owns the result. */
json_t *doc_parse(struct bytes text);
const char *doc_text(const json_t *object, const char *name);
long long doc_number(const json_t *object, const char *name);
bool doc_is(const json_t *object, const char *name);
/* Is the member there, and not null? */
bool doc_has(const json_t *object, const char *name);
/* Element `i` of the array `name`; NULL after the last. Borrows. */
json_t *doc_at(const json_t *object, const char *name, size_t i);
void doc_sort(json_t *array, int (*compare)(const json_t *a, const json_t *b));

/* Bytes stand as text in NAME, or as base64 in NAME64. doc_bytes() replaces *to; false if neither is there and valid. */
bool doc_bytes(const json_t *object, const char *name, struct buf *to);
void doc_set_bytes(json_t *object, const char *name, struct bytes b);
void doc_set_base64(json_t *object, const char *name, struct bytes b);
/* Prints such bytes for people, and then `end`. */
void doc_show_bytes(const json_t *object, const char *name, char end);

/* A PUT stores content types that a transaction refuses. Removes such a type from a record; true if it had one. */
bool doc_drop_unprintable_type(json_t *record);

/* Appends the compact form. */
void doc_put(const json_t *doc, struct buf *to);
/* Prints the compact form as a line. */
void doc_print(FILE *to, const json_t *doc);
/*
 * Prints the document with --output json, and otherwise the line for people. Takes the document. Returns EXIT_OK. A closed
 * standard output gets nothing, so call output_require() first if this is a result and not a confirmation.
 */
int doc_report(json_t *doc, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
