#ifndef WORKER_REPLICA_STATE_LEADER_CLOCK_H
#define WORKER_REPLICA_STATE_LEADER_CLOCK_H

#include "worker/replica/base/context.h"

/* Carries the leader's clock from the loop to the state lane, for the timers of leases (worker/kv/lease/timers.h). */
struct leader_clock {
	uint64_t term; /* 0: this node does not lead */
	uint64_t time_ms; /* the log time at `read` */
	struct instant read;
};

/* On the loop. */
struct leader_clock leader_clock_read(const struct replica *r);
/* On the state lane: tells the state machine the time. */
void leader_clock_set(struct replica *r, const struct leader_clock *c);

#endif
