#ifndef WORKER_REPLICA_BASE_CHORE_H
#define WORKER_REPLICA_BASE_CHORE_H

#include "worker/replica/base/context.h"
#include "worker/replica/base/work.h"

/* Work for the maintenance lane that is asked for again and again. However often it is wanted, it is on the lane only once. */
struct chore {
	struct work work;
	bool busy; /* it is on the lane; its done() must reset this */
	bool due; /* it was wanted since it last began */
	struct instant at; /* if it is due: not before this time */
};

/* Asks for the chore. If it was asked for already, the earlier time counts. */
void chore_want(struct replica *r, struct chore *c, struct span from_now);
/* Returns when it may begin. INSTANT_NEVER: it is not wanted, or still on the lane. */
struct instant chore_time(const struct chore *c);
void chore_begin(struct replica *r, struct chore *c, const struct work_kind *kind);

#endif
