#ifndef WORKER_HTTP_WORKER_SHARING_PLACES_H
#define WORKER_HTTP_WORKER_SHARING_PLACES_H

#include "common/ipc/ipc.h"
#include "common/report/log_limit.h"
#include "worker/http/exchange.h"
#include "worker/http/sharing/accounts.h"

/*
 * Counts in the accounts what streams and waiting queries hold: each has a *place*. At a limit the client that holds most gives way
 * (docs/decisions/0073). Nothing here calls a route or writes to a client.
 *
 * A client is the principal, once an answer has named it, and else the address. The calls of an address that have a credential
 * count apart from those that have none. Until their first permitted flight they count apart once more, as *unjudged*.
 */
struct served_call;
struct place;

/* Begin with zeroed memory, set `accounts`, and call places_set_limits(). */
struct places {
	struct accounts *accounts;
	size_t sizes[ACCOUNT_LIMITS]; /* of the limits that places count towards */
	struct log_limit reports;
};

/* Takes the values of the options. */
void places_set_limits(struct places *all, size_t connections_max, size_t request_bytes);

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
