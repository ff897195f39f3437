#ifndef WORKER_API_MEANING_H
#define WORKER_API_MEANING_H

#include "worker/api/operation.h"

/*
 * The headers that change the meaning of a request (header.def), and the parameters of its query (parameter.def). A
 * route declares those that it honours. A request with any other is refused, unless ignoring it is harmless.
 * meaning_headers.c has the headers, and meaning.c the parameters.
 */
#define NAME_SHOWN_MAX 40 /* bytes of a client's parameter or header name in an error */

enum header_number {
#define HEADER(NAME, name, harmless, advice) HEADER_NUMBER_##NAME,
#include "worker/api/header.def"
#undef HEADER
	HEADER_COUNT
};

enum header_bit {
#define HEADER(NAME, name, harmless, advice) HEADER_##NAME = 1 << HEADER_NUMBER_##NAME,
#include "worker/api/header.def"
#undef HEADER
};

enum parameter_number {
#define PARAMETER(NAME, name) PARAMETER_NUMBER_##NAME,
#include "worker/api/parameter.def"
#undef PARAMETER
	PARAMETER_COUNT
};

/* A set of parameters is a uint64_t, so there is room for 64. */
enum parameter_bit {
#define PARAMETER(NAME, name) PARAMETER_##NAME = UINT64_C(1) << PARAMETER_NUMBER_##NAME,
#include "worker/api/parameter.def"
#undef PARAMETER
};

/* Return a name by its number, such as "If-Match" or "level", in static memory. NULL: there is none. */
const char *header_name(size_t n);
const char *parameter_name(size_t n);

/* Facts about a request that make a header harmless. */
enum trait {
	TRAIT_READS = 1 << 0, /* it changes no key and no member */
	TRAIT_UNTAGGED = 1 << 1, /* it reads about the node, or in a dialect that has no ETags */
	TRAIT_NO_CONTENT = 1 << 2, /* no body of it is used */
	TRAIT_REPEATABLE = 1 << 3, /* its answer has no secret that is shown only once */
	TRAIT_ANY_METHOD = 1 << 4, /* its route does the same for every method */
	TRAIT_IF_MATCH = 1 << 5, /* it has that header, which outranks a date (RFC 9110 §13.1.4) */
};

/* Returns ERR_BAD_REQUEST if the request has a header of header.def that is neither in `takes` nor harmless with these
 * traits. If Idempotency-Key is in `takes`, sets op->token to it. The caller handles the other headers in `takes`. */
enum err meaning_take_headers(struct operation *op, const struct request *q, unsigned takes, unsigned traits);
/* For a route that takes no body, but these parameters. Returns ERR_BAD_REQUEST if the body seems to have a parameter or a
 * condition. Any other can be ignored. */
enum err meaning_check_unused_body(struct operation *op, struct bytes body, uint64_t takes);
/* If the request has a Holdfast-Fence, adds it to the complete kv_txn of `op`. Errors: ERR_BAD_REQUEST, ERR_TOO_LARGE. */
enum err meaning_add_fence(struct operation *op, const struct request *q);
/* Parses the parameters of the query into `op`. Each must be in `takes`, and only `range` and `exclude` may be
 * repeated. Errors: ERR_BAD_REQUEST, ERR_KEY_TOO_LONG. */
enum err meaning_take_query(struct operation *op, const struct request *q, uint64_t takes);
/* Decodes a key or prefix of the query into `to`, with the same errors. */
enum err meaning_take_key(struct operation *op, struct bytes value, struct buf *to);
/* Like text_span_ms(), for a value of the query that is still encoded. */
bool meaning_parse_span(struct bytes value, uint64_t *ms);
/* Parses the value of a parameter that is 1 or 0; an empty one is 1. Error: ERR_BAD_REQUEST. */
enum err meaning_take_switch(struct operation *op, struct bytes value, const char *name, bool *on);

#endif
