#ifndef CTL_CLIENT_FAILOVER_H
#define CTL_CLIENT_FAILOVER_H

#include "ctl/client/verdict.h"

/*
 * Sends a query to one endpoint after the other, until one decides it or the time is up. The next query begins at the
 * endpoint that has answered. A write that may have taken effect is repeated only under its idempotency key. A node of
 * another cluster than the first one that has answered counts as a failure.
 *
 * If an attempt is silent for a third of the time, the next one begins beside it on a new connection. That also helps with
 * a single endpoint, which may be a proxy in front of a node that hangs.
 */

/* From now on, the next attempt begins after this much silence at the latest. */
void failover_limit_silence(struct span most);

/* Takes the query. */
struct verdict failover_try(struct query *q);

/* Takes the query, and returns the JSON of a success, which the caller owns. Otherwise ends the process. */
json_t *failover_ask(struct query *q);

/* The number of the endpoint that gets the next query. It rises with each failure. */
size_t failover_position(void);
/* Leaves the present endpoint. */
void failover_move_on(void);

#endif
