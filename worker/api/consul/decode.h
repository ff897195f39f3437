#ifndef WORKER_API_CONSUL_DECODE_H
#define WORKER_API_CONSUL_DECODE_H

#include <jansson.h>

#include "worker/api/operation.h"

/*
 * Reads a JSON body as Go does, with its sentences about mistakes. Names count in any case, null is like an absent member, and
 * unknown members are ignored. The first mistake stays in `error`, and consul_refuse() has been called for it.
 */
struct decoder {
	struct operation *op;
	const char *failed; /* how each sentence begins */
	const char *fields; /* how Go names the struct whose members are read, up to the last dot */
	enum err error;
};

/* The caller decrefs the document. NULL after a mistake. */
json_t *decode_body(struct decoder *d, struct bytes body);
/* Returns true if the value is an object, or with `array` an array. Unless it is null, anything else is a mistake. `name` is that
 * of its member, or NULL. `type` is Go's. */
bool decode_container(struct decoder *d, json_t *value, bool array, const char *name, const char *type);

/* NULL: there is no such member. */
json_t *decode_member(json_t *object, const char *name);
/* These leave *out unchanged if the value is absent or null. The text is borrowed from the document. */
void decode_text(struct decoder *d, json_t *value, const char *name, const char *type, struct bytes *out);
void decode_string(struct decoder *d, json_t *object, const char *name, struct bytes *out);
void decode_unsigned(struct decoder *d, json_t *object, const char *name, uint64_t *out);
/* Sets `out` to the bytes of a member that is base64 or an array of numbers. */
void decode_bytes(struct decoder *d, json_t *object, const char *name, struct buf *out);

/* A member Namespace or Partition is a mistake, unless it names the default one. */
void decode_tenant(struct decoder *d, json_t *object);

/* Notes a mistake, unless there has been one. */
void decode_fail(struct decoder *d, const char *format, ...) __attribute__((format(printf, 2, 3)));

#endif
