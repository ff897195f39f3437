#ifndef WORKER_HTTP_WORKER_SHARING_SEATS_H
#define WORKER_HTTP_WORKER_SHARING_SEATS_H

#include "common/ipc/ipc.h"
#include "common/report/log_limit.h"
#include "worker/http/exchange.h"
#include "worker/http/sharing/accounts.h"

/*
 * Counts in the accounts what streams and waiting queries hold: each has a *seat*. At a limit the client that holds most gives way
 * (docs/decisions/0073). Nothing here calls a route or writes to a client.
 *
 * A client is the principal, once an answer has named it, and else the address. The calls of an address that have a credential
 * count apart from those that have none. Until their first permitted flight they count apart once more, as *unjudged*.
 */
struct served_call;
struct seat;

/* Begin with zeroed memory, set `accounts`, and call seats_set_limits(). */
struct seats {
	struct accounts *accounts;
	size_t sizes[ACCOUNT_LIMITS]; /* of the limits that seats count towards */
	struct log_limit reports;
};

/* Takes the values of the options. */
void seats_set_limits(struct seats *all, size_t connections_max, size_t request_bytes);

/* Call it after each function of a call that needs or has a seat. `a` is the answer that it has just had, or NULL. */
void seats_update(struct seats *all, struct served_call *s, const struct ipc_answer *a);
/* Does nothing if the call has no seat. */
void seats_release(struct seats *all, struct served_call *s);

/* Must a new stream be refused, because the limit is reached and no other client holds much? */
bool seats_refuse_stream(struct seats *all, const struct exchange *x, struct instant now);
/* Returns a call that must give way because a limit is exceeded, or NULL. A waiting query is `hurried` first. Any other call is
 * `displaced`, and loses its seat. */
struct served_call *seats_next_displaced(struct seats *all, struct instant now);

#endif
