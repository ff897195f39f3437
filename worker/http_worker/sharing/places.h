#ifndef WORKER_HTTP_WORKER_SHARING_PLACES_H
#define WORKER_HTTP_WORKER_SHARING_PLACES_H

#include "common/ipc/ipc.h"
#include "common/report/log_limit.h"
#include "worker/http/exchange.h"
#include "worker/http/sharing/shares.h"

/*
 * Counts by client what streams and waiting queries hold: each has a *place*. At a limit the client that holds most gives way
 * (docs/decisions/0073). Nothing here calls a route or writes to a client.
 *
 * A client is the principal, once an answer has named it, and else the address. The calls of an address that have a credential
 * count apart from those that have none. Until their first permitted flight they count apart once more, as *unjudged*.
 */
struct served_call;
struct place;

enum place_kind {
	PLACE_STREAMS, /* calls with ROUTE_STREAM; they may have no flight, so nothing else limits them */
	PLACE_INPUT, /* their `stays` */
	PLACE_QUERIES, /* `stays` of the other calls */
	PLACE_HURRIED, /* the same of those that have given way there, and are about to end */
	PLACE_KINDS,
};

/* Begin with zeroed memory, and set `limits`. */
struct places {
	size_t limits[PLACE_KINDS];
	struct shares held[PLACE_KINDS];
	struct occupant *occupants;
	struct log_limit reports;
};

/* Call it after each function of a call that needs or has a place. `a` is the answer that it has just had, or NULL. */
void places_update(struct places *all, struct served_call *s, const struct ipc_answer *a);
/* Does nothing if the call has no place. */
void places_release(struct places *all, struct served_call *s);

/* Must a new stream be refused, because the limit is reached and no other client holds much? */
bool places_refuse_stream(struct places *all, const struct exchange *x, struct instant now);
/* Returns a call that must give way because a limit is exceeded, or NULL. A waiting query is `hurried` first. Any other call is
 * `displaced`, and loses its place. */
struct served_call *places_next_displaced(struct places *all, struct instant now);

#endif
