#include "worker/replica/datadir/revision_base.h"

#include <sys/param.h>

#include "worker/kv/format/feature.h"

/* 2025-01-01 */
#define CLOCK_US_LEAST (UINT64_C(1735689600) * 1000000)
#define SHORT_UNIT_US 10
/* The short scale stays below this for every time that counts as plausible, and the long scale has always been above it. */
#define SHORT_BASE_MAX UINT64_C(1000000000000000)
/* More than a cluster can have written after the last entry that one of its states knows. */
#define UNKNOWN_ENTRIES (UINT64_C(1) << 30)
#define UNKNOWN_TERMS (UINT64_C(1) << 20)

enum base_scale revision_base_scale_of(uint64_t index)
{
	return index > SHORT_BASE_MAX ? BASE_SCALE_LONG : BASE_SCALE_SHORT;
}

enum base_scale revision_base_scale(struct base_facts facts)
{
	if (facts.level < FEATURE_LEVEL_SHORT_REVISIONS)
		return BASE_SCALE_LONG;
	/* A long floor counts too: two restores with the same one must still get rising bases. */
	return revision_base_scale_of(MAX(facts.last, facts.floor));
}

uint64_t revision_base_at(enum base_scale scale, uint64_t clock_us)
{
	if (scale == BASE_SCALE_LONG)
		return clock_us;
	return clock_us < CLOCK_US_LEAST ? 0 : (clock_us - CLOCK_US_LEAST) / SHORT_UNIT_US;
}

uint64_t revision_base_time_us(enum base_scale scale, uint64_t base)
{
	return scale == BASE_SCALE_LONG ? base : CLOCK_US_LEAST + base * SHORT_UNIT_US;
}

/* Index 1 is taken: the log of each new member begins with an entry there. */
uint64_t revision_base_least(uint64_t last)
{
	return MAX(last, 2);
}

static enum base_verdict judge_clock(struct base_facts facts, uint64_t by_clock)
{
	if (facts.clock_us < CLOCK_US_LEAST)
		return BASE_CLOCK_UNSET;
	if (facts.clock_us > REVISION_BASE_MAX)
		return BASE_CLOCK_AHEAD;
	return by_clock > facts.last ? BASE_BY_CLOCK : BASE_CLOCK_BEHIND;
}

enum base_verdict revision_base_choose(struct base_facts facts, uint64_t *base)
{
	uint64_t by_clock = revision_base_at(revision_base_scale(facts), facts.clock_us);
	enum base_verdict clock = judge_clock(facts, by_clock);

	*base = 0;
	if (facts.last > REVISION_BASE_MAX - UNKNOWN_ENTRIES ||
	    MAX(facts.floor, facts.exact) > REVISION_BASE_MAX)
		return BASE_EXHAUSTED;
	if (facts.exact != 0) {
		if (facts.exact < revision_base_least(facts.last))
			return BASE_TOO_LOW;
		*base = facts.exact;
		return BASE_BY_OPERATOR;
	}
	/* No margin is added to a good clock. It would put this cluster ahead of the clock, and so of the next restore. */
	if (clock == BASE_BY_CLOCK) {
		*base = MAX(by_clock, facts.floor);
		return facts.floor > by_clock ? BASE_BY_FLOOR : BASE_BY_CLOCK;
	}
	if (facts.floor == 0)
		return clock;
	*base = MAX(facts.floor, facts.last + UNKNOWN_ENTRIES);
	return BASE_BY_FLOOR;
}

uint64_t revision_base_term(uint64_t last_term, uint64_t base, uint64_t clock_us)
{
	const uint64_t base_us = revision_base_time_us(revision_base_scale_of(base), base);
	const uint64_t by_time =
	    revision_base_at(BASE_SCALE_SHORT, MAX(base_us, clock_us <= REVISION_BASE_MAX ? clock_us : 0));

	/* Without a clock, the base of a young cluster tells no time. */
	return by_time > MAX(last_term, UNKNOWN_ENTRIES) ? by_time : last_term + UNKNOWN_TERMS;
}
