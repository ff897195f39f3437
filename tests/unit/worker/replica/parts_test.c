/* Which parts a turn visits. tests/common/sleep_audit.h checks in all tests that none is missed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "tests/common/sleep_audit.h"
#include "worker/replica/parts.h"

static int begin_leading(void **state)
{
	struct alone *a = *state = alone_new("");

	a->write_behind = span_ms(60000);
	alone_kill(a);
	alone_write(a, 1, "key");
	for (int i = 0; i < 50; i++)
		alone_pass(a, 100);
	assert_non_null(alone_answered(a, 1));
	alone_pass(a, 0);
	return 0;
}

static int end_leading(void **state)
{
	alone_free(*state);
	return 0;
}

static bool has_just_visited_all(const struct alone *a)
{
	return a->replica->schedule->all_at.ns == instant_add(a->now, a->replica->o.heartbeat).ns;
}

static void reads_and_writes_leave_most_parts_asleep(void **state)
{
	struct alone *a = *state;

	assert_true(has_just_visited_all(a));
	a->now.ns++;
	/* A hash that is due would wake all. */
	a->replica->o.hash_every = UINT32_MAX;
	alone_write(a, 2, "key");
	alone_read(a, 3, LEVEL_LINEARIZABLE, "key");
	assert_non_null(alone_answered(a, 2));
	assert_non_null(alone_answered(a, 3));
	assert_false(has_just_visited_all(a));
}

static void a_part_that_nobody_wakes_is_visited_after_a_heartbeat(void **state)
{
	struct alone *a = *state;

	a->now.ns += a->replica->o.heartbeat.ns - 1;
	replica_flush(a->replica, a->now);
	assert_false(has_just_visited_all(a));
	a->now.ns++;
	assert_false(instant_passed(a->replica->schedule->deadline, a->now));
	replica_flush(a->replica, a->now);
	assert_true(has_just_visited_all(a));
}

static void the_audit_names_a_part_that_was_not_woken(void **state)
{
	struct alone *a = *state;

	metric_set(a->replica->metrics->term, 0);
	assert_string_equal(sleep_audit_flush(a->replica, a->now),
	    "the part gauges of parts.def was not woken, but changes a metric");
	assert_null(sleep_audit_flush(a->replica, a->now));
	a->replica->schedule->deadlines[ROW_state] = INSTANT_NEVER;
	assert_string_equal(sleep_audit_flush(a->replica, a->now),
	    "the part state of parts.def was not woken, but has an earlier deadline than the remembered one");
	wake_parts(a->replica, WAKE_ALL);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(
		    reads_and_writes_leave_most_parts_asleep, begin_leading, end_leading),
		cmocka_unit_test_setup_teardown(
		    a_part_that_nobody_wakes_is_visited_after_a_heartbeat, begin_leading, end_leading),
		cmocka_unit_test_setup_teardown(
		    the_audit_names_a_part_that_was_not_woken, begin_leading, end_leading),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
