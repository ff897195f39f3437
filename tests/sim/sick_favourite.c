#include "tests/sim/sick_favourite.h"

#include <inttypes.h>
#include <stdio.h>

#include "tests/sim/universe.h"

#define MINUTE_MS INT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)
#define HOURS 24
#define HANG_MS 3000
/* The favourite takes over once, and gives way once. */
#define HOURLY_ELECTIONS_MOST 2

static void begin_with_favourite(struct universe *u)
{
	struct plan p;

	plan_draw(&p, 1, PLAN_LENGTH);
	plan_drop(&p, UINT64_MAX);
	p.nodes = p.members = 3;
	p.clients = p.tenants = 0;
	p.idle = true;
	p.election = span_ms(500);
	p.heartbeat = span_ms(100);
	p.latency_least = p.latency_most = p.disk_least = p.disk_most = span_us(200);
	p.turn = span_us(0);
	p.rebuild_bytes = 0;
	p.priority_delay = span_ms(MINUTE_MS);
	for (int n = 0; n < p.nodes; n++) {
		p.priorities[n] = (unsigned)(p.nodes - 1 - n);
		p.drift_ppm[n] = 0;
	}
	universe_begin(u, &p, SABOTAGE_NONE, false);
}

/* Returns the number of elections. */
static uint64_t pass_sick_time(struct universe *u, int64_t ms, bool is_sick)
{
	const struct instant end = instant_add(u->now, span_ms(ms));
	const uint64_t before = u->deeds.elections;
	struct node *favourite = &u->nodes[0];

	while (!instant_passed(end, u->now)) {
		universe_step(u);
		if (is_sick && node_up(favourite) && replica_view(favourite->replica).leads)
			favourite->hung_until = instant_add(u->now, span_ms(HANG_MS));
	}
	return u->deeds.elections - before;
}

bool sick_favourite_play(struct universe *u)
{
	uint64_t elections = 0;
	uint64_t all = 0;

	begin_with_favourite(u);
	printf("# elections in each hour:");
	for (int hour = 0; hour < HOURS; hour++) {
		elections = pass_sick_time(u, HOUR_MS, true);
		all += elections;
		printf(" %" PRIu64, elections);
	}
	printf("\n");
	/* It must go on trying, and the tie-breaker must not be its successor. */
	if (elections > HOURLY_ELECTIONS_MOST || all < HOURS || node_leading(u) != &u->nodes[1] ||
	    u->deeds.cases[CASE_CLAIM_FROM_TIE_BREAKER] > 0)
		return false;
	return pass_sick_time(u, HOUR_MS + MINUTE_MS, false) == 1 && node_leading(u) == &u->nodes[0];
}
