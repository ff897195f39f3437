#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "tests/unit/kept_log.h"
#include "worker/http_worker/calls/calls.h"

#define QUERY_BYTES ((size_t)1000)

static void queries_beyond_the_limit_are_hurried_and_those_are_bounded_too(void **state)
{
	struct accounts accounts = { 0 };
	struct seats all = { .accounts = &accounts };
	const struct instant now = { 0 };
	struct exchange x = { 0 };
	struct served_call queries[4];

	(void)state;
	seats_set_limits(&all, 1, 4 * QUERY_BYTES);
	for (size_t i = 0; i < 4; i++)
		queries[i] = (struct served_call){ .call.stays = QUERY_BYTES, .exchange = &x };
	for (size_t i = 0; i < 3; i++)
		seats_update(&all, &queries[i], NULL);
	assert_ptr_equal(seats_next_displaced(&all, now), &queries[2]);
	assert_true(queries[2].call.hurried && !queries[2].call.displaced);
	assert_string_equal(kept_line(LOG_LEVEL_WARN),
	    "this HTTP worker has reached its limit of 2000 bytes of waiting queries "
	    "(half of [limits] request_bytes); unix has 3000 of them limit=queries");
	assert_null(seats_next_displaced(&all, now));

	seats_update(&all, &queries[3], NULL);
	assert_ptr_equal(seats_next_displaced(&all, now), &queries[3]);
	assert_ptr_equal(seats_next_displaced(&all, now), &queries[2]);
	assert_true(queries[2].call.displaced && !queries[3].call.displaced);
	assert_null(seats_next_displaced(&all, now));
	for (size_t i = 0; i < 4; i++)
		seats_release(&all, &queries[i]);
	assert_null(accounts.table);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(queries_beyond_the_limit_are_hurried_and_those_are_bounded_too),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
