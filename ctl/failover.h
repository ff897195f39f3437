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
/* Tells the user what went wrong and what to try. verdict_require() does so only after a failure, and ends the process. */
void verdict_explain(const struct verdict *v);
void verdict_require(const struct verdict *v);
/* Explains a failure, frees the verdict, and returns its status. */
int verdict_conclude(struct verdict *v);

/* Takes the query, and returns the JSON of a success, which the caller owns. Otherwise ends the process. */
json_t *failover_ask(struct query *q);

/* The number of the endpoint that gets the next query. It rises with each failure. */
size_t failover_position(void);
/* Leaves the present endpoint. */
void failover_move_on(void);

#endif
