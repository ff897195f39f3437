#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/report/metric.h"
#include "worker/http/sharing/memory_pool.h"

/* Two processes with one pool of 64 MiB. */

#define MIB ((size_t)1 << 20)
#define CLAIMS 128

static struct metric_board *board;
static struct memory_pool pools[2];
static struct memory_allotment allotments[CLAIMS];
static size_t allotment_count, grant_count;

static int setup(void **state)
{
	(void)state;
	board = metric_board_new(NULL, 0);
	for (size_t i = 0; i < 2; i++)
		memory_pool_init(
		    &pools[i], metric_board_memory(board, metric_slot_take(board), POOL_BODIES), 64 * MIB);
	allotment_count = grant_count = 0;
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	for (size_t i = 0; i < allotment_count; i++)
		memory_allotment_release(&allotments[i]);
	for (size_t i = 0; i < 2; i++)
		memory_pool_fini(&pools[i]);
	metric_board_free(board, 0);
	return 0;
}

static void count_grant(struct memory_allotment *c)
{
	(void)c;
	grant_count++;
}

/* The allotment has its bytes, or waits. */
static struct memory_allotment *ask(size_t process, uint64_t flow, size_t bytes)
{
	struct memory_allotment *c = &allotments[allotment_count++];

	memory_allotment_assign(c, &pools[process], flow);
	if (!memory_allotment_try(c, bytes))
		memory_allotment_wait(c, bytes, count_grant);
	return c;
}

/* Returns the first allotment that waits. */
static struct memory_allotment *fill(size_t process, uint64_t flow)
{
	struct memory_allotment *c;

	while (!memory_allotment_waits(c = ask(process, flow, MIB)))
		;
	return c;
}

static void a_client_leaves_room_for_the_next(void **state)
{
	(void)state;
	fill(0, 1);
	assert_int_equal(memory_pool_taken(&pools[1]), 32 * MIB);
	fill(1, 2);
	assert_int_equal(memory_pool_taken(&pools[0]), 48 * MIB);
	assert_int_equal(ask(0, 3, 12 * MIB)->bytes, 12 * MIB);
	assert_true(memory_allotment_waits(ask(0, 4, 4 * MIB)));
	assert_int_equal(memory_allotment_most(&allotments[allotment_count - 1]), 3 * MIB);
	assert_int_equal(memory_allotment_most(&allotments[0]), MIB);
}

static void a_small_allotment_passes_those_of_its_client_and_a_large_one_does_not(void **state)
{
	struct memory_allotment *first = ask(0, 1, 20 * MIB), *second = ask(0, 1, 20 * MIB),
				*third = ask(0, 1, MIB);

	(void)state;
	assert_true(memory_allotment_waits(second) && memory_allotment_waits(third));
	assert_false(memory_allotment_waits(ask(0, 1, MEMORY_SMALL_ALLOTMENT_BYTES)));
	memory_pool_grant(&pools[0]);
	assert_int_equal(grant_count, 0);
	memory_allotment_release(first);
	memory_pool_grant(&pools[0]);
	assert_true(grant_count == 2 && second->bytes == 20 * MIB && third->bytes == MIB);
}

static void a_client_that_cannot_go_on_holds_up_no_other(void **state)
{
	struct memory_allotment *large, *waiting;

	(void)state;
	fill(0, 1);
	large = ask(0, 2, 24 * MIB);
	waiting = ask(0, 3, 7 * MIB);
	assert_true(memory_allotment_waits(waiting));
	memory_allotment_release(large);
	memory_pool_grant(&pools[0]);
	assert_true(grant_count == 1 && waiting->bytes == 7 * MIB);
}

static void a_process_does_not_keep_all_of_a_share(void **state)
{
	(void)state;
	fill(0, 1);
	fill(1, 1);
	for (size_t i = 0; i < 30; i++)
		ask(1, 1, MIB);
	for (size_t i = 0; i < 30; i++) {
		ask(0, 1, MIB);
		memory_allotment_release(&allotments[i]);
		memory_pool_grant(&pools[0]);
		memory_pool_grant(&pools[1]);
	}
	assert_int_equal(pools[0].board.own->total, 16 * MIB);
	assert_int_equal(pools[1].board.own->total, 16 * MIB);
}

static void the_part_of_a_dead_process_is_free(void **state)
{
	struct memory_allotment *waiting;

	(void)state;
	ask(0, 1, 1000 * MIB);
	assert_int_equal(memory_pool_taken(&pools[1]), memory_pool_largest(&pools[1]));
	waiting = ask(1, 1, 48 * MIB);
	metric_slot_release(board, 0);
	memory_pool_grant(&pools[1]);
	assert_true(waiting->bytes == 48 * MIB && memory_pool_taken(&pools[1]) == 48 * MIB);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_client_leaves_room_for_the_next),
		TEST(a_small_allotment_passes_those_of_its_client_and_a_large_one_does_not),
		TEST(a_client_that_cannot_go_on_holds_up_no_other),
		TEST(a_process_does_not_keep_all_of_a_share),
		TEST(the_part_of_a_dead_process_is_free),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
