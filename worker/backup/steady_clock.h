#ifndef WORKER_BACKUP_STEADY_CLOCK_H
#define WORKER_BACKUP_STEADY_CLOCK_H

#include "common/clock.h"

/*
 * The time of day without its recent jumps forward, for decisions that must not be taken too early. It follows the monotonic clock, and
 * is never ahead of the time of day. It believes a jump when the time of day has run evenly for `probation` after it.
 */
struct steady_clock {
	struct span probation; /* set it, and leave the rest zeros */
	/* These are times of day less the monotonic time: */
	int64_t trusted_ms, seen_ms, lowest_ms;
	struct instant jumped_at;
	bool has_reading;
};

/* Call it every second or so, also while the result is not needed. */
uint64_t steady_clock_read(struct steady_clock *c, struct instant now, uint64_t wall_ms);
/* The slowest that the time of day has recently been, even if it has returned since. It is never after steady_clock_read(). */
uint64_t steady_clock_earliest(const struct steady_clock *c, struct instant now);
/* The time of day without its recent jumps back. It is never before the last result of steady_clock_read(). */
uint64_t steady_clock_latest(const struct steady_clock *c, struct instant now);
/* Takes the difference to this earlier time of day for a part of the last jump, or for one just before the first reading. */
void steady_clock_doubt(struct steady_clock *c, struct instant now, uint64_t sure_ms);

#endif
