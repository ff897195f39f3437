/* Whether the oldest base of a history is old enough, when the promised one has gone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "worker/backup/chain/promise.h"

#define HOUR_MS ((uint64_t)3600 * 1000)
#define NOW_MS (1000 * HOUR_MS)

/* The retention is a day. A negative age is a date in the future. */
static bool is_kept(int64_t promised_age_hours, uint64_t oldest_revision, int64_t oldest_age_hours)
{
	const struct backup_promise promise = { 10, NOW_MS - (uint64_t)promised_age_hours * HOUR_MS,
		24 * HOUR_MS };
	const struct backup_point oldest = { .index = oldest_revision + 1,
		.revision = oldest_revision,
		.time_ms = NOW_MS - (uint64_t)oldest_age_hours * HOUR_MS };

	return promise_is_kept(promise, oldest, NOW_MS);
}

static void a_base_may_go_once_the_next_one_has_expired(void **state)
{
	(void)state;
	assert_true(is_kept(5, 10, 5));
	assert_true(is_kept(30, 20, 25));
	assert_false(is_kept(30, 20, 5));
}

static void a_slow_clock_does_not_hide_the_loss_of_a_base(void **state)
{
	(void)state;
	assert_false(is_kept(5, 20, 100));
	assert_false(is_kept(30, 20, 100));
}

static void a_base_of_the_future_may_be_pruned(void **state)
{
	(void)state;
	assert_true(is_kept(-100, 20, 25));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_base_may_go_once_the_next_one_has_expired),
		cmocka_unit_test(a_slow_clock_does_not_hide_the_loss_of_a_base),
		cmocka_unit_test(a_base_of_the_future_may_be_pruned),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
