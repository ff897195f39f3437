/* The events that a replica counts under etcd's names. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/base/context.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define COUNT(a, name) ((a)->replica->metrics->etcd_server_##name##_total->value)

static struct instant slow_clock(void *arg)
{
	static struct instant now;

	(void)arg;
	return now = instant_add(now, span_ms(100));
}

static void an_entry_that_takes_long_is_a_slow_apply(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	alone_write(a, 1, "quick");
	alone_accept_all(a);
	assert_non_null(alone_answered(a, 1));
	assert_int_equal(COUNT(a, slow_apply), 0);
	a->replica->env.clock = slow_clock;
	alone_write(a, 2, "slow");
	alone_accept_all(a);
	assert_int_equal(COUNT(a, slow_apply), 1);
	alone_free(a);
}

static void a_leader_that_stalls_counts_a_late_heartbeat_for_each_member(void **state)
{
	struct alone *a = alone_leader_of(LIST);
	const int64_t heartbeat_ms = span_to_ms(a->replica->o.heartbeat);

	(void)state;
	alone_pass(a, heartbeat_ms);
	alone_pass(a, heartbeat_ms);
	assert_int_equal(COUNT(a, heartbeat_send_failures), 0);
	alone_pass(a, 2 * heartbeat_ms + 1);
	assert_int_equal(COUNT(a, heartbeat_send_failures), 2);
	alone_free(a);
}

static void hear_leader(struct alone *a, uint64_t leader, uint64_t term, int64_t ms)
{
	for (; ms > 0; ms -= 100) {
		alone_clear(a);
		alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = leader, .term = term });
		alone_pass(a, 100);
	}
}

static void a_read_index_is_slow_without_an_answer_and_fails_with_its_leader(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	alone_read(a, 1, LEVEL_LINEARIZABLE, "key");
	hear_leader(a, 2, 2, 100);
	assert_int_equal(COUNT(a, slow_read_indexes), 0);
	hear_leader(a, 2, 2, span_to_ms(a->replica->o.election) + 100);
	assert_int_equal(COUNT(a, slow_read_indexes), 1);
	assert_int_equal(COUNT(a, read_indexes_failed), 0);
	hear_leader(a, 3, 3, 100);
	assert_int_equal(COUNT(a, read_indexes_failed), 1);
	alone_free(a);
}

static void a_read_that_finds_no_leader_has_failed_to_get_an_index(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	for (int i = 0; i < 100; i++) {
		if (i == 30)
			alone_read(a, 1, LEVEL_LINEARIZABLE, "key");
		alone_clear(a);
		alone_pass(a, 100);
	}
	assert_int_equal(alone_answered(a, 1)->error, ERR_NO_LEADER);
	assert_int_equal(COUNT(a, read_indexes_failed), 1);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_entry_that_takes_long_is_a_slow_apply),
		cmocka_unit_test(a_leader_that_stalls_counts_a_late_heartbeat_for_each_member),
		cmocka_unit_test(a_read_index_is_slow_without_an_answer_and_fails_with_its_leader),
		cmocka_unit_test(a_read_that_finds_no_leader_has_failed_to_get_an_index),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("reads", tests, NULL, NULL);
}
