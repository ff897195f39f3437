/* A leader whose log takes its time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define STEP_MS 50

/* n2 answers each heartbeat. It stores entries at once if it `is_fast`, and otherwise never. */
static void pass_with_voter(struct alone *a, int64_t ms, bool is_fast)
{
	for (int64_t passed = 0; passed < ms; passed += STEP_MS) {
		struct raft_message m = {
			.type = RAFT_HEARTBEAT_ANSWER, .from = 2, .term = alone_view(a).term
		};

		alone_clear(a);
		alone_pass(a, STEP_MS);
		if (is_fast)
			alone_accept(a, 2);
		else
			alone_raft(a, &m);
	}
}

static void write_at_limit(struct alone *a, uint64_t id, uint32_t spare_ms)
{
	struct ipc_request q = { .id = id, .kind = REQUEST_WRITE, .time_ms = 5000, .spare_ms = spare_ms };
	struct buf steps = { 0 }, operation = { 0 };

	kv_put_step(&steps, bytes_text("key"), bytes_text("value"), (struct bytes){ NULL, 0 });
	kv_txn_put(&operation, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	q.operation = buf_bytes(&operation);
	replica_request(a->replica, ALONE_CLIENT, &q, a->now);
	alone_pass(a, 0);
	buf_free(&operation);
	buf_free(&steps);
}

static struct alone *leader_with_waiting_log(void)
{
	struct alone *a = alone_leader_of(LIST);

	pass_with_voter(a, 200, true);
	a->log_waits = true;
	return a;
}

/* Whether the request still waits after this time. */
static bool still_waits(struct alone *a, uint64_t id, int64_t ms)
{
	for (int64_t passed = 0; passed < ms; passed += STEP_MS) {
		pass_with_voter(a, STEP_MS, false);
		if (alone_answered(a, id) != NULL)
			return false;
	}
	return true;
}

static void syncs_in_a_row_do_not_count_as_one(void **state)
{
	struct alone *a = leader_with_waiting_log();
	uint64_t last;

	(void)state;
	for (uint64_t id = 1; id <= 3; id++)
		alone_write(a, id, "key");
	last = alone_view(a).last.index;
	for (int i = 0; i < 3; i++) {
		pass_with_voter(a, 400, true);
		alone_log_turn(a);
	}
	assert_int_equal(alone_view(a).last.index, last);
	assert_false(raft_is_handing_over(replica_raft(a->replica)));
	assert_int_equal(alone_view(a).role, RAFT_LEADER);
	alone_free(a);
}

static void slow_sync_extends_the_limit_of_a_request_that_waits(void **state)
{
	struct alone *a = leader_with_waiting_log();

	(void)state;
	write_at_limit(a, 1, UINT32_MAX);
	pass_with_voter(a, 1000, false);
	alone_log_turn(a);
	assert_true(still_waits(a, 1, 8500));
	assert_false(still_waits(a, 1, 1000));
	alone_free(a);
}

static void slow_sync_does_not_extend_the_time_of_a_client(void **state)
{
	struct alone *a = leader_with_waiting_log();

	(void)state;
	alone_write(a, 1, "key");
	write_at_limit(a, 2, 2000);
	pass_with_voter(a, 1000, false);
	alone_log_turn(a);
	assert_false(still_waits(a, 1, 4500));
	assert_true(still_waits(a, 2, 1000));
	assert_false(still_waits(a, 2, 1500));
	alone_free(a);
}

static void slow_clean_mark_extends_the_limit_too(void **state)
{
	struct alone *a = leader_with_waiting_log();

	(void)state;
	alone_write(a, 1, "key");
	alone_log_turn(a);
	pass_with_voter(a, 1000, false);
	alone_log_turn(a);
	write_at_limit(a, 2, UINT32_MAX);
	assert_true(still_waits(a, 2, 7000));
	alone_free(a);
}

static void sync_that_hangs_extends_nothing(void **state)
{
	struct alone *a = leader_with_waiting_log();

	(void)state;
	write_at_limit(a, 1, UINT32_MAX);
	assert_true(still_waits(a, 1, 4500));
	assert_false(still_waits(a, 1, 1000));
	assert_int_equal(alone_view(a).role, RAFT_LEADER);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(syncs_in_a_row_do_not_count_as_one),
		cmocka_unit_test(slow_sync_extends_the_limit_of_a_request_that_waits),
		cmocka_unit_test(slow_sync_does_not_extend_the_time_of_a_client),
		cmocka_unit_test(slow_clean_mark_extends_the_limit_too),
		cmocka_unit_test(sync_that_hangs_extends_nothing),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("slow disk", tests, NULL, NULL);
}
