#ifndef CTL_FAILOVER_H
#define CTL_FAILOVER_H

#include "ctl/output.h"
#include "ctl/trip.h"

/*
 * Sends a query to one endpoint after the other, until one decides it or the time is up. The next query begins at the
 * endpoint that has answered. A write that may have taken effect is repeated only under its idempotency key.
 */
struct verdict {
	enum exit_status status;
	struct trip *trip; /* the last attempt */
	json_t *problems; /* for each endpoint that has failed, why */
};

/* Takes the query. */
struct verdict failover_try(struct query *q);
void verdict_free(struct verdict *v);
void verdict_require(const struct verdict *v);

/* Takes the query, and returns the JSON of a success, which the caller owns. Otherwise ends the process. */
json_t *failover_ask(struct query *q);

#endif
