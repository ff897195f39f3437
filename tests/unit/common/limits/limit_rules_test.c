#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>

#include <cmocka.h>

#include "common/limits/limit.h"

static bool admits(enum limit which, uint64_t by_all, uint64_t by_client, uint64_t more)
{
	return limit_admits(which, (struct limit_use){ 6400, by_all, by_client }, more);
}

/* These are the rows that limit_admits() decides. Of a memory limit, a lone client gets only half (memory_pool_test.c). */
static void a_lone_client_uses_a_limit_up_and_a_newcomer_still_gets_in(void **state)
{
	static const enum limit rows[] = { LIMIT_BUFFERS, LIMIT_WORK, LIMIT_FLIGHTS, LIMIT_KEPT_REQUESTS,
		LIMIT_KEPT_WATCHES, LIMIT_KEPT_LOCKS, LIMIT_REQUESTS, LIMIT_REQUEST_BYTES,
		LIMIT_FORWARDED_WRITES, LIMIT_FORWARDED_BYTES };

	(void)state;
	for (size_t i = 0; i < countof(rows); i++) {
		uint64_t first = 0, second = 0;

		while (admits(rows[i], first, first, 1))
			first++;
		while (admits(rows[i], first + second, second, 1))
			second++;
		assert_int_equal(first, 6400);
		assert_int_equal(second, rows[i] == LIMIT_BUFFERS ? 400 : 100);
	}
}

static void modest_clients_overdraw_as_their_row_says(void **state)
{
	(void)state;
	assert_false(admits(LIMIT_REQUESTS, 6400, 100, 1));
	assert_true(admits(LIMIT_REQUESTS, 7199, 99, 1));
	assert_false(admits(LIMIT_REQUESTS, 7200, 0, 1));

	assert_false(admits(LIMIT_BUFFERS, 6401, 400, 0));
	assert_true(admits(LIMIT_BUFFERS, 7200, 399, 0));
	assert_false(admits(LIMIT_BUFFERS, 7201, 0, 0));

	assert_false(admits(LIMIT_RESULT_BYTES, 6400, 400, 1));
	assert_true(admits(LIMIT_RESULT_BYTES, 9599, 399, 1));
	assert_false(admits(LIMIT_RESULT_BYTES, 9600, 0, 1));

	assert_false(admits(LIMIT_CONNECTIONS, 6400, 0, 1));
	assert_false(admits(LIMIT_ANSWER_MEMORY, 6400, 0, 1));
}

static void the_smallest_limit_has_room_for_a_newcomer(void **state)
{
	(void)state;
	assert_true(limit_admits(LIMIT_REQUESTS, (struct limit_use){ 1, 1, 0 }, 1));
	assert_false(limit_admits(LIMIT_REQUESTS, (struct limit_use){ 1, 2, 0 }, 1));
}

static void only_a_modest_client_is_spared_even_below_the_limit(void **state)
{
	(void)state;
	assert_true(limit_spares(LIMIT_RESULT_BYTES, (struct limit_use){ 6400, 3200, 399 }, 1));
	assert_false(limit_spares(LIMIT_RESULT_BYTES, (struct limit_use){ 6400, 3200, 400 }, 1));
}

static void a_client_gives_way_if_it_is_not_modest_and_has_more_than_its_rival(void **state)
{
	(void)state;
	assert_true(limit_displaces(LIMIT_CONNECTIONS, 6400, 401, 400));
	assert_false(limit_displaces(LIMIT_CONNECTIONS, 6400, 401, 401));
	assert_false(limit_displaces(LIMIT_CONNECTIONS, 6400, 400, 0));
	assert_true(limit_displaces(LIMIT_STREAMS, 6400, 101, 0));
	assert_false(limit_displaces(LIMIT_STREAMS, 6400, 100, 0));
	assert_true(limit_displaces(LIMIT_BODY_MEMORY, 6400, 1, 0));
	assert_false(limit_displaces(LIMIT_BODY_MEMORY, 6400, 6400, UINT64_MAX));
}

static void a_size_follows_from_the_option(void **state)
{
	(void)state;
	assert_int_equal(limit_size(LIMIT_WORK, 6400), 1600);
	assert_int_equal(limit_size(LIMIT_STREAMS, 100), 4196);
	assert_int_equal(limit_size(LIMIT_KEPT_LOCKS, 0), 32 << 20);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_lone_client_uses_a_limit_up_and_a_newcomer_still_gets_in),
		cmocka_unit_test(modest_clients_overdraw_as_their_row_says),
		cmocka_unit_test(the_smallest_limit_has_room_for_a_newcomer),
		cmocka_unit_test(only_a_modest_client_is_spared_even_below_the_limit),
		cmocka_unit_test(a_client_gives_way_if_it_is_not_modest_and_has_more_than_its_rival),
		cmocka_unit_test(a_size_follows_from_the_option),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
