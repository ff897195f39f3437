#ifndef WORKER_SIGNON_JWT_H
#define WORKER_SIGNON_JWT_H

#include <jansson.h>

#include "common/buf.h"

/* A JWT in the compact form of a JWS (RFC 7515 §7.1). Nothing in it is trustworthy before its signature was checked. */
struct jwt {
	json_t *header,
	    *claims; /* objects without duplicate members, and without zero bytes in their strings */
	struct bytes signed_part; /* borrowed from the text */
	struct buf signature;
};

/* Returns NULL, or what is wrong as a static sentence. Call jwt_fini() either way. */
const char *jwt_parse(struct bytes text, struct jwt *out);
void jwt_fini(struct jwt *t);
/* Has it three parts, of which the first is a JSON object of at most this size? No password that a person has chosen has. */
bool jwt_has_form(struct bytes text, size_t header_bytes_most);

/* Appends the decoded bytes. False unless the text is base64url without padding. */
bool jwt_decode_base64(struct bytes text, struct buf *to);
/* Parses a JSON object as strictly as a token's parts. NULL: it is none. */
json_t *jwt_parse_object(struct bytes text);
/* Borrows a member that is a string. Empty for any other. */
struct bytes jwt_text(const json_t *object, const char *name);

#endif
