#include "worker/http_worker/access/guesses.h"

#include <uthash.h>

#include "common/net/flow.h"

#define DELAY_STEP_MS 100
#define DELAY_STEPS_MAX 10

struct guesser {
	uint64_t flow;
	uint64_t failures;
	struct instant since; /* of the count, or of the ban */
	UT_hash_handle hh;
};

/* The table keeps the order of insertion, so the entry is always inserted again. */
static struct guesser *touch_guesser(struct guesses *g, uint64_t flow)
{
	struct guesser *one;

	HASH_FIND(hh, g->guessers, &flow, sizeof(flow), one);
	if (one == NULL && HASH_COUNT(g->guessers) == GUESSES_NETWORKS_MAX) {
		one = g->guessers;
		one->failures = 0;
	}
	if (one != NULL)
		HASH_DEL(g->guessers, one);
	else
		one = xcalloc(1, sizeof(*one));
	one->flow = flow;
	HASH_ADD(hh, g->guessers, flow, sizeof(flow), one);
	return one;
}

struct span guesses_fail(struct guesses *g, const struct source *s, struct instant now)
{
	const uint64_t flow = flow_of_address(&s->ip);
	struct guesser *one;

	if (g->failures_max == 0 || flow == FLOW_UNIX)
		return span_ms(0);
	one = touch_guesser(g, flow);
	if (instant_passed(instant_add(one->since, g->ban), now))
		one->failures = 0;
	if (++one->failures == 1 || one->failures == g->failures_max)
		one->since = now;
	return span_ms(
	    DELAY_STEP_MS * (one->failures < DELAY_STEPS_MAX ? (int64_t)one->failures : DELAY_STEPS_MAX));
}

uint32_t guesses_ban_s(const struct guesses *g, const struct source *s, struct instant now)
{
	const uint64_t flow = flow_of_address(&s->ip);
	const struct guesser *one = NULL;

	if (g->failures_max != 0)
		HASH_FIND(hh, g->guessers, &flow, sizeof(flow), one);
	if (one == NULL || one->failures < g->failures_max)
		return 0;
	return instant_seconds_until(instant_add(one->since, g->ban), now);
}
