#ifndef WORKER_REPLICA_REQUESTS_PAST_PAST_RESUME_H
#define WORKER_REPLICA_REQUESTS_PAST_PAST_RESUME_H

#include "worker/replica/base/context.h"
#include "worker/replica/requests/pending.h"

/*
 * On slow wires a client's time may not suffice to ask all members for a revision (past_ask.h). Its next read of the same kind
 * then continues the search. So a client that repeats its read gets a result or a refusal in the end, and not timeouts for ever.
 */
void past_resume_init(struct replica *r);

/* Call it when the time of a request is up. Keeps its search, if it has one. */
void past_suspend(struct replica *r, const struct pending *p);
/* Gives the read a search that was kept for the same operation a short while ago. False: there is none. */
bool past_resume(struct replica *r, struct pending *p);

#endif
