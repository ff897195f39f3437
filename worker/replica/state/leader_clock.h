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
/* The log time now, on any thread. */
uint64_t leader_clock_now_ms(const struct replica *r, const struct leader_clock *c);
/* On the state lane: tells the state machine the time. */
void leader_clock_set(struct replica *r, const struct leader_clock *c);
/* The same for slow work, which later work may have overtaken (queue.h). It leaves the term as it is. */
void leader_clock_set_late(struct replica *r, const struct leader_clock *c);
/* At the end of the lane's turn: the leases that its entries have written begin now, however long the turn has taken. */
void leader_clock_end_turn(struct replica *r);

#endif
