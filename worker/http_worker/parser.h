#ifndef WORKER_HTTP_WORKER_PARSER_H
#define WORKER_HTTP_WORKER_PARSER_H

#include "worker/http_worker/role.h"

/*
 * Parses costly requests on a lane, so that none holds the loop (docs/decisions/0073). Their clients take turns by the time that
 * they cause there. The lane runs a route's parse function, or else the begin() of its call, on copies of all that they read.
 */

/* A request that the lane has parsed. Its operation is in h->operation, and all of it is valid only during the call. */
struct parsed {
	struct exchange *exchange;
	struct match match;
	const struct request *request;
	enum err error; /* of the parse function */
	struct begun_call call; /* if the route has none */
};

/* The thread starts with the first request. It lasts as long as the process. */
struct parser *parser_new(struct http *h, void (*done)(struct http *h, const struct parsed *p));

/* Takes a request, wipes its body, and sets the tag of its exchange. h->operation must have its credential. Returns false if there is no room. */
bool parser_take(struct parser *p, struct exchange *x, const struct match *m, const struct request *q);
/* The client of an exchange is gone. Returns false if the tag is not the parser's. */
bool parser_drop(struct parser *p, uint64_t tag);

/* Calls the parse function of a route on this thread. */
enum err parser_parse_now(const struct match *m, const struct request *q, struct operation *op);

#endif
