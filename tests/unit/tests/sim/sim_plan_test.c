/* The simulator demands that every node serves soon after the healing. Its plans must leave a correct node the time for that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/sim/plan.h"

#define SEEDS 50000
/* No entry of a client is smaller than this. */
#define ONE_ENTRY_BYTES 128

/* The follower has missed the whole time of the faults, and gets one entry in each of the slowest round trips. */
static void a_follower_behind_a_window_of_one_entry_can_catch_up(void **state)
{
	unsigned narrow = 0;

	(void)state;
	for (uint64_t seed = 1; seed <= SEEDS; seed++) {
		struct plan p;
		double written_per_ns, fetched_per_ns;

		plan_draw(&p, seed, PLAN_LENGTH);
		if (p.window_bytes == 0 || p.window_bytes > ONE_ENTRY_BYTES)
			continue;
		narrow++;
		plan_heal(&p);
		written_per_ns = 2.0 * p.clients / (double)p.think_most.ns;
		fetched_per_ns = 1.0 / (double)(2 * p.latency_most.ns + 2 * p.turn.ns + p.disk_most.ns);
		if (fetched_per_ns * (double)PLAN_RECOVERY.ns <
		    written_per_ns * (double)(p.length.ns + PLAN_RECOVERY.ns))
			fail_msg("seed %d: the clients write %.0f entries/s, and a follower gets %.0f",
			    (int)seed, written_per_ns * 1e9, fetched_per_ns * 1e9);
	}
	assert_true(narrow > SEEDS / 20);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_follower_behind_a_window_of_one_entry_can_catch_up),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
