#ifndef CTL_CLIENT_VERDICT_H
#define CTL_CLIENT_VERDICT_H

#include "ctl/io/output.h"
#include "ctl/client/trip.h"

/* The outcome of a query over all its attempts, and its messages for the user. */
struct verdict {
	enum exit_status status;
	struct trip *trip; /* the last attempt that has ended */
	json_t *problems; /* for each endpoint that has failed, why */
	bool reached; /* some node has answered, if only that it cannot serve */
	bool foreign; /* the nodes that answer belong to another cluster (cluster.h) */
	bool all_foreign; /* and every endpoint has answered */
};

/* EXIT_UNAVAILABLE means that another node, or a later attempt, may do better. */
enum exit_status verdict_judge_trip(struct trip *t);

void verdict_free(struct verdict *v);
/* Tells the user what went wrong and what to try. verdict_require() does so only after a failure, and ends the process. */
void verdict_explain(const struct verdict *v);
void verdict_require(const struct verdict *v);
/* Explains a failure, frees the verdict, and returns its status. */
int verdict_conclude(struct verdict *v);

#endif
