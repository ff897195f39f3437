#include "tests/sim/priorities.h"

/* None of the seeds that were kept for earlier bugs. */
static bool is_seed_for_priorities(uint64_t seed)
{
	const bool is_chosen = seed % 23 == 3 || seed % 23 == 5 || seed % 23 == 7 || seed % 23 == 9;

	return seed / 10000 == PRIORITIES_SEED / 10000 ||
	       (is_chosen && seed > 200 && (seed < 9000 || seed >= 100000));
}

void priorities_draw(struct plan *p)
{
	static const unsigned values[] = { 0, 0, 1, 1, 1, 7, 100 };
	struct random own = { p->seed ^ 0x7072696f72697479U };

	if (!is_seed_for_priorities(p->seed))
		return;
	p->priority_delay = dice_span(&own, p->election, span_times(p->election, 4));
	for (int n = 0; n < p->nodes; n++)
		p->priorities[n] = values[random_below(&own, countof(values))];
}
