/*
 * The queue to the state lane: which class work has, and that the classes keep their order.
 *
 * links: worker/replica/ worker/raft/ worker/log/ worker/kv/ tests/common/replica_alone.c tests/unit/kept_log.c
 *	tests/common/fake_disk.c tests/common/mem_table.c tests/common/mem_tables.c common/os/ballast.c common/buf.c
 *	common/clock.c common/crc.c common/os/disk.c common/err.c common/fair_queue.c common/os/lane.c common/report/log_limit.c common/mem.c common/ipc/member.c
 *	common/report/metric.c common/random.c common/os/random_secret.c common/report/status.c common/wire.c -lxxhash
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "tests/unit/kept_log.h"
#include "worker/replica/state/queue.h"
#include "worker/replica/state/state.h"

/* A single node with nothing on its state lane, which works only when the test says so. */
static struct alone *begin_at_rest(void)
{
	struct alone *a = alone_new("");

	kept_forget();
	a->write_behind = span_ms(100);
	alone_kill(a);
	alone_write(a, 1000, "first");
	alone_pass(a, 2000);
	alone_pass(a, 2000);
	assert_non_null(alone_answered(a, 1000));
	assert_int_equal(state_work_count(a->replica), 0);
	alone_forget_answers(a);
	a->state_waits = true;
	return a;
}

static void work_is_counted_in_its_class_until_it_is_taken_over(void **state)
{
	struct alone *a = begin_at_rest();

	(void)state;
	alone_write(a, 1, "key");
	assert_int_equal(state_queue_count(a->replica, STATE_APPLY), 1);
	alone_read(a, 2, LEVEL_STALE, "key");
	assert_int_equal(state_queue_count(a->replica, STATE_SMALL_READ), 1);
	alone_list(a, 3, LEVEL_STALE);
	assert_int_equal(state_queue_count(a->replica, STATE_LARGE_READ), 1);
	assert_int_equal(state_work_count(a->replica), 3);
	/* When writes pause, the state commits them. */
	alone_state_turn(a);
	alone_pass(a, 100);
	assert_true(state_queue_count(a->replica, STATE_BACKGROUND) > 0);
	a->state_waits = false;
	alone_pass(a, 0);
	assert_int_equal(state_work_count(a->replica), 0);
	alone_free(a);
}

static void results_are_taken_in_the_order_of_submission(void **state)
{
	struct alone *a = begin_at_rest();

	(void)state;
	alone_list(a, 1, LEVEL_STALE);
	alone_write(a, 2, "key");
	alone_read(a, 3, LEVEL_STALE, "key");
	alone_write(a, 4, "key");
	assert_int_equal(a->answer_count, 0);
	a->state_waits = false;
	alone_pass(a, 0);
	assert_int_equal(a->answer_count, 4);
	for (size_t i = 0; i < 4; i++) {
		assert_int_equal(a->answers[i].id, i + 1);
		assert_int_equal(a->answers[i].error, ERR_OK);
	}
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(work_is_counted_in_its_class_until_it_is_taken_over),
		cmocka_unit_test(results_are_taken_in_the_order_of_submission),
	};

	return cmocka_run_group_tests_name("state_queue", tests, NULL, NULL);
}
