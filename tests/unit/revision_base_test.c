/*
 * Where the revisions of a restored or recovered cluster begin.
 *
 * links: worker/replica/datadir/revision_base.c
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "worker/replica/datadir/revision_base.h"

#define NOW UINT64_C(1798000000000000)
#define MARGIN (UINT64_C(1) << 30)

static void expect_base(struct base_facts facts, enum base_verdict verdict, uint64_t wanted)
{
	uint64_t base = 1;

	assert_int_equal(revision_base_choose(facts, &base), verdict);
	assert_int_equal(base, wanted);
}

static void s7_a_later_restore_is_higher_whatever_its_backup(void **state)
{
	(void)state;
	expect_base((struct base_facts){ 5000, NOW, 0 }, BASE_BY_CLOCK, NOW);
	expect_base((struct base_facts){ NOW + 9, NOW + 10, 0 }, BASE_BY_CLOCK, NOW + 10);
	expect_base((struct base_facts){ 3, NOW + 20, 0 }, BASE_BY_CLOCK, NOW + 20);
}

static void s7_a_wrong_clock_gives_no_base(void **state)
{
	(void)state;
	expect_base((struct base_facts){ 5, 86400000000, 0 }, BASE_CLOCK_UNSET, 0);
	expect_base((struct base_facts){ NOW, NOW, 0 }, BASE_CLOCK_BEHIND, 0);
	expect_base((struct base_facts){ 5, REVISION_BASE_MAX + 1, 0 }, BASE_CLOCK_AHEAD, 0);
}

static void a_floor_only_raises_the_base_and_replaces_a_wrong_clock(void **state)
{
	(void)state;
	expect_base((struct base_facts){ 5, NOW, 77 }, BASE_BY_CLOCK, NOW);
	expect_base((struct base_facts){ 5, NOW, NOW + 1 }, BASE_BY_FLOOR, NOW + 1);
	expect_base((struct base_facts){ 5, 0, NOW }, BASE_BY_FLOOR, NOW);
	expect_base((struct base_facts){ 5, UINT64_MAX, NOW }, BASE_BY_FLOOR, NOW);
	expect_base((struct base_facts){ NOW + 1, NOW, 77 }, BASE_BY_FLOOR, NOW + 1 + MARGIN);
}

static void no_base_comes_near_2_to_the_53(void **state)
{
	(void)state;
	assert_true(REVISION_BASE_MAX < UINT64_C(1) << 53);
	expect_base((struct base_facts){ 5, NOW, REVISION_BASE_MAX }, BASE_BY_FLOOR, REVISION_BASE_MAX);
	expect_base((struct base_facts){ 5, NOW, REVISION_BASE_MAX + 1 }, BASE_EXHAUSTED, 0);
	expect_base((struct base_facts){ REVISION_BASE_MAX - MARGIN + 1, NOW, 1 }, BASE_EXHAUSTED, 0);
	expect_base((struct base_facts){ UINT64_MAX, NOW, 1 }, BASE_EXHAUSTED, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(s7_a_later_restore_is_higher_whatever_its_backup),
		cmocka_unit_test(s7_a_wrong_clock_gives_no_base),
		cmocka_unit_test(a_floor_only_raises_the_base_and_replaces_a_wrong_clock),
		cmocka_unit_test(no_base_comes_near_2_to_the_53),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
