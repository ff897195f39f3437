#ifndef WORKER_API_DENIAL_H
#define WORKER_API_DENIAL_H

#include "common/buf.h"
#include "common/err.h"

/* A denial is a refusal by access control. Instead of a sentence, it comes with what the caller needs, such as "write app/x".
 * That is empty if the caller's token is not valid. */
bool denial_is(enum err e);
void denial_put_sentence(enum err e, struct bytes needs, struct buf *to);
/* Appends a comma and the JSON member "needs", unless that is empty. */
void denial_put_needs(struct bytes needs, struct buf *to);

/* For an answer with `token_too_long`. The limit is JWT_BYTES_MAX. */
#define DENIAL_LONG_JWT                                                                                      \
	"this JWT has more than 16384 bytes, the limit; have its issuer put fewer groups or claims into it"

#endif
