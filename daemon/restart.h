#ifndef DAEMON_RESTART_H
#define DAEMON_RESTART_H

#include "common/clock.h"

/*
 * Decides when a dead worker is started again. The first time that is at once, then after a pause that doubles from
 * 100 ms to 5 s. After ten seconds of work, the next death counts as the first again. If five workers die within a
 * minute before they are ready, another start is pointless. Pure.
 */
#define RESTART_FAILURES_MAX 5

struct restart {
	struct span wait; /* the pause before the last start; zero: none */
	struct instant failures[RESTART_FAILURES_MAX];
	unsigned failure_count; /* the next entry of the ring is failure_count % RESTART_FAILURES_MAX */
	unsigned death_count; /* since the last worker that ran for long enough */
};

/* A worker that was started at `started` has died; `ready`: it had become ready. Returns the time of the next start,
 * or INSTANT_NEVER to give up. */
struct instant restart_after(struct restart *r, struct instant started, bool ready, struct instant now);

#endif
