#include "worker/replica/datadir/revision_base.h"

#include <sys/param.h>

/* 2025-01-01 */
#define CLOCK_US_LEAST (UINT64_C(1735689600) * 1000000)
/* More than a cluster can have written after the last entry that one of its states knows. */
#define UNKNOWN_ENTRIES (UINT64_C(1) << 30)

static enum base_verdict judge_clock(struct base_facts facts)
{
	if (facts.clock_us < CLOCK_US_LEAST)
		return BASE_CLOCK_UNSET;
	if (facts.clock_us > REVISION_BASE_MAX)
		return BASE_CLOCK_AHEAD;
	return facts.clock_us > facts.last ? BASE_BY_CLOCK : BASE_CLOCK_BEHIND;
}

enum base_verdict revision_base_choose(struct base_facts facts, uint64_t *base)
{
	enum base_verdict clock = judge_clock(facts);

	*base = 0;
	if (facts.last > REVISION_BASE_MAX - UNKNOWN_ENTRIES || facts.floor > REVISION_BASE_MAX)
		return BASE_EXHAUSTED;
	/* No margin is added to a good clock. It would put this cluster ahead of the clock, and so of the next restore. */
	if (clock == BASE_BY_CLOCK) {
		*base = MAX(facts.clock_us, facts.floor);
		return facts.floor > facts.clock_us ? BASE_BY_FLOOR : BASE_BY_CLOCK;
	}
	if (facts.floor == 0)
		return clock;
	*base = MAX(facts.floor, facts.last + UNKNOWN_ENTRIES);
	return BASE_BY_FLOOR;
}
