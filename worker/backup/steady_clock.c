#include "worker/backup/steady_clock.h"

#include <stdlib.h>
#include <sys/param.h>

#define JUMP_MS_LEAST 1000 /* the two clocks are not read at the same moment */

static int64_t monotonic_ms(struct instant now)
{
	return span_to_ms((struct span){ now.ns });
}

uint64_t steady_clock_read(struct steady_clock *c, struct instant now, uint64_t wall_ms)
{
	const int64_t offset_ms = (int64_t)wall_ms - monotonic_ms(now);
	bool is_settled;

	if (llabs(offset_ms - c->seen_ms) > JUMP_MS_LEAST)
		c->jumped_at = now;
	is_settled = !c->has_reading || instant_passed(instant_add(c->jumped_at, c->probation), now);
	if (is_settled || llabs(offset_ms - c->trusted_ms) <= JUMP_MS_LEAST)
		c->trusted_ms = offset_ms;
	if (is_settled || offset_ms <= c->lowest_ms + JUMP_MS_LEAST)
		c->lowest_ms = offset_ms;
	c->seen_ms = offset_ms;
	c->has_reading = true;
	return (uint64_t)(monotonic_ms(now) + MIN(c->trusted_ms, offset_ms));
}

uint64_t steady_clock_earliest(const struct steady_clock *c, struct instant now)
{
	return (uint64_t)(monotonic_ms(now) + MIN(c->trusted_ms, c->lowest_ms));
}

uint64_t steady_clock_latest(const struct steady_clock *c, struct instant now)
{
	return (uint64_t)(monotonic_ms(now) + MAX(c->trusted_ms, c->seen_ms));
}

void steady_clock_doubt(struct steady_clock *c, struct instant now, uint64_t sure_ms)
{
	c->trusted_ms = MIN(c->trusted_ms, (int64_t)sure_ms - monotonic_ms(now));
}
