#include "worker/http_worker/access/guesses.h"

#include <uthash.h>

#define DELAY_STEP_MS 100
#define DELAY_STEPS_MAX 10

struct guesser {
	struct in6_addr network;
	uint64_t failures;
	struct instant since; /* of the count, or of the ban */
	UT_hash_handle hh;
};

/* The table keeps the order of insertion, so the entry is always inserted again. */
static struct guesser *touch_guesser(struct guesses *g, struct in6_addr network)
{
	struct guesser *one;

	HASH_FIND(hh, g->guessers, &network, sizeof(network), one);
	if (one == NULL && HASH_COUNT(g->guessers) == GUESSES_NETWORKS_MAX) {
		one = g->guessers;
		one->failures = 0;
	}
	if (one != NULL)
		HASH_DEL(g->guessers, one);
	else
		one = xcalloc(1, sizeof(*one));
	one->network = network;
	HASH_ADD(hh, g->guessers, network, sizeof(network), one);
	return one;
}

struct span guesses_fail(struct guesses *g, const struct source *s, struct instant now)
{
	struct in6_addr network;
	struct guesser *one;

	if (g->failures_max == 0 || !source_network(s, &network))
		return span_ms(0);
	one = touch_guesser(g, network);
	if (instant_passed(instant_add(one->since, g->ban), now))
		one->failures = 0;
	if (++one->failures == 1 || one->failures == g->failures_max)
		one->since = now;
	return span_ms(
	    DELAY_STEP_MS * (one->failures < DELAY_STEPS_MAX ? (int64_t)one->failures : DELAY_STEPS_MAX));
}

uint32_t guesses_ban_s(const struct guesses *g, const struct source *s, struct instant now)
{
	const struct guesser *one = NULL;
	struct in6_addr network;

	if (g->failures_max != 0 && source_network(s, &network))
		HASH_FIND(hh, g->guessers, &network, sizeof(network), one);
	if (one == NULL || one->failures < g->failures_max)
		return 0;
	return instant_seconds_until(instant_add(one->since, g->ban), now);
}
