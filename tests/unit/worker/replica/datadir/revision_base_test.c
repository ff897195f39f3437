/* Where the revisions of a restored or recovered cluster begin. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "worker/replica/datadir/revision_base.h"

#define NOW UINT64_C(1798000000000000)
#define MARGIN (UINT64_C(1) << 30)
#define SHORT_NOW UINT64_C(6231040000000)

static struct base_facts old_data(uint64_t last, uint64_t clock_us, uint64_t floor)
{
	return (struct base_facts){ .last = last, .clock_us = clock_us, .floor = floor, .level = 8 };
}

static struct base_facts new_data(uint64_t last, uint64_t clock_us, uint64_t floor)
{
	return (struct base_facts){ .last = last, .clock_us = clock_us, .floor = floor, .level = 9 };
}

static void expect_base(struct base_facts facts, enum base_verdict verdict, uint64_t wanted)
{
	uint64_t base = 1;

	assert_int_equal(revision_base_choose(facts, &base), verdict);
	assert_int_equal(base, wanted);
}

static void s7_a_later_restore_is_higher_whatever_its_backup(void **state)
{
	(void)state;
	expect_base(old_data(5000, NOW, 0), BASE_BY_CLOCK, NOW);
	expect_base(old_data(NOW + 9, NOW + 10, 0), BASE_BY_CLOCK, NOW + 10);
	expect_base(old_data(3, NOW + 20, 0), BASE_BY_CLOCK, NOW + 20);
}

static void s7_a_wrong_clock_gives_no_base(void **state)
{
	(void)state;
	expect_base(old_data(5, 86400000000, 0), BASE_CLOCK_UNSET, 0);
	expect_base(old_data(NOW, NOW, 0), BASE_CLOCK_BEHIND, 0);
	expect_base(old_data(5, REVISION_BASE_MAX + 1, 0), BASE_CLOCK_AHEAD, 0);
}

static void a_floor_only_raises_the_base_and_replaces_a_wrong_clock(void **state)
{
	(void)state;
	expect_base(old_data(5, NOW, 77), BASE_BY_CLOCK, NOW);
	expect_base(old_data(5, NOW, NOW + 1), BASE_BY_FLOOR, NOW + 1);
	expect_base(old_data(5, 0, NOW), BASE_BY_FLOOR, NOW);
	expect_base(old_data(5, UINT64_MAX, NOW), BASE_BY_FLOOR, NOW);
	expect_base(old_data(NOW + 1, NOW, 77), BASE_BY_FLOOR, NOW + 1 + MARGIN);
}

static void no_base_comes_near_2_to_the_53(void **state)
{
	(void)state;
	assert_true(REVISION_BASE_MAX < UINT64_C(1) << 53);
	expect_base(old_data(5, NOW, REVISION_BASE_MAX), BASE_BY_FLOOR, REVISION_BASE_MAX);
	expect_base(old_data(5, NOW, REVISION_BASE_MAX + 1), BASE_EXHAUSTED, 0);
	expect_base(old_data(REVISION_BASE_MAX - MARGIN + 1, NOW, 1), BASE_EXHAUSTED, 0);
	expect_base(old_data(UINT64_MAX, NOW, 1), BASE_EXHAUSTED, 0);
}

static void revisions_have_at_most_14_digits_until_2056(void **state)
{
	const uint64_t year_2056_us = UINT64_C(2713910400000000);

	(void)state;
	expect_base(new_data(5000, NOW, 0), BASE_BY_CLOCK, SHORT_NOW);
	expect_base(new_data(SHORT_NOW, NOW + 10, 0), BASE_BY_CLOCK, SHORT_NOW + 1);
	expect_base(new_data(5, year_2056_us, 0), BASE_BY_CLOCK, UINT64_C(97822080000000));
	expect_base(new_data(5, NOW, 77), BASE_BY_CLOCK, SHORT_NOW);
	expect_base(new_data(5, NOW, SHORT_NOW + 1), BASE_BY_FLOOR, SHORT_NOW + 1);
	assert_int_equal(revision_base_time_us(BASE_SCALE_SHORT, SHORT_NOW), NOW);
}

static void short_revisions_never_follow_higher_ones(void **state)
{
	const uint64_t longest = UINT64_C(1000000000000000);

	(void)state;
	expect_base(new_data(SHORT_NOW, NOW + 9, 0), BASE_CLOCK_BEHIND, 0);
	expect_base(new_data(longest, NOW, 0), BASE_CLOCK_BEHIND, 0);
	expect_base(new_data(longest + 1, NOW, 0), BASE_BY_CLOCK, NOW);
	expect_base(new_data(5, NOW, NOW - 1000), BASE_BY_CLOCK, NOW);
	expect_base(new_data(5, 86400000000, 0), BASE_CLOCK_UNSET, 0);
	expect_base(new_data(5, REVISION_BASE_MAX + 1, 0), BASE_CLOCK_AHEAD, 0);
	assert_true(revision_base_at(BASE_SCALE_SHORT, REVISION_BASE_MAX) < longest);
}

static void an_exact_base_needs_no_clock_but_is_never_below_the_data(void **state)
{
	(void)state;
	expect_base((struct base_facts){ .last = 111, .exact = 111 }, BASE_BY_OPERATOR, 111);
	expect_base((struct base_facts){ .last = 111, .clock_us = NOW, .exact = 500 }, BASE_BY_OPERATOR, 500);
	expect_base((struct base_facts){ .last = 111, .clock_us = NOW, .exact = 110 }, BASE_TOO_LOW, 0);
	expect_base((struct base_facts){ .last = 1, .exact = 1 }, BASE_TOO_LOW, 0);
	expect_base((struct base_facts){ .last = 1, .exact = REVISION_BASE_MAX + 1 }, BASE_EXHAUSTED, 0);
}

static void the_term_of_a_later_recovery_is_higher_whatever_its_survivor(void **state)
{
	const uint64_t unset = 86400000000, terms = UINT64_C(1) << 20;

	(void)state;
	assert_int_equal(revision_base_term(8, SHORT_NOW, NOW), SHORT_NOW);
	assert_int_equal(revision_base_term(SHORT_NOW + 5, SHORT_NOW + 100, NOW + 1000), SHORT_NOW + 100);
	/* The scale of the revisions, an exact base and none at all make no difference. */
	assert_int_equal(revision_base_term(8, NOW, NOW), SHORT_NOW);
	assert_int_equal(revision_base_term(8, 500, NOW), SHORT_NOW);
	assert_int_equal(revision_base_term(8, 0, NOW), SHORT_NOW);
	/* A floor replaces a wrong clock, and without either there is a margin. */
	assert_int_equal(revision_base_term(8, SHORT_NOW, unset), SHORT_NOW);
	assert_int_equal(revision_base_term(8, NOW, REVISION_BASE_MAX + 1), SHORT_NOW);
	assert_int_equal(revision_base_term(8, 9, unset), 8 + terms);
	assert_int_equal(revision_base_term(SHORT_NOW + 5, 0, NOW), SHORT_NOW + 5 + terms);
	assert_true(revision_base_term(8, REVISION_BASE_MAX, REVISION_BASE_MAX) < UINT64_C(1) << 50);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(s7_a_later_restore_is_higher_whatever_its_backup),
		cmocka_unit_test(s7_a_wrong_clock_gives_no_base),
		cmocka_unit_test(a_floor_only_raises_the_base_and_replaces_a_wrong_clock),
		cmocka_unit_test(no_base_comes_near_2_to_the_53),
		cmocka_unit_test(revisions_have_at_most_14_digits_until_2056),
		cmocka_unit_test(short_revisions_never_follow_higher_ones),
		cmocka_unit_test(an_exact_base_needs_no_clock_but_is_never_below_the_data),
		cmocka_unit_test(the_term_of_a_later_recovery_is_higher_whatever_its_survivor),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
