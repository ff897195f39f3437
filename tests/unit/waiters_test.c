/*
 * Clients that ask for a lock at a node that is overloaded with such requests.
 *
 * links: worker/base/ worker/datadir/ worker/storage/ worker/snapshot/ worker/requests/ worker/members/ worker/replica/ worker/raft/ worker/log/ worker/kv/ tests/common/replica_alone.c
 *	tests/common/fake_disk.c tests/common/mem_table.c tests/common/mem_tables.c common/ballast.c common/buf.c
 *	common/clock.c common/crc.c common/disk.c common/err.c common/lane.c common/log.c common/log_limit.c common/mem.c common/member.c
 *	common/metric.c common/random.c common/random_secret.c common/status.c common/wire.c -lxxhash
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "worker/kv/feature.h"

/* A quarter of the requests that a replica takes, and one more. */
#define CROWD 251
#define LATECOMER 1000

static void ask_for_lock(struct alone *a, uint64_t id, uint32_t wait_ms)
{
	struct kv_step step = {
		.kind = STEP_LOCK, .flags = KV_EXTENDED, .key = bytes_text("job"), .lease = id, .ttl_ms = 5000
	};
	struct ipc_request q = { .id = id, .kind = REQUEST_LOCK, .time_ms = 1000, .wait_ms = wait_ms };
	struct buf txn = { 0 };

	alone_put_txn(&txn, &step);
	q.operation = buf_bytes(&txn);
	replica_request(a->replica, ALONE_CLIENT, &q, a->now);
	alone_pass(a, 0);
	alone_clear(a);
	buf_free(&txn);
}

static void a_waiter_behind_a_crowd_is_answered_in_time(void **state)
{
	struct alone *a = alone_new("n1=n1:1, n2=n2:1, n3=n3:1");

	(void)state;
	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_form(a);
	alone_append(a, 2, 2, alone_view(a).last, 1);
	for (uint64_t id = 1; id <= CROWD; id++)
		ask_for_lock(a, id, 60000);
	ask_for_lock(a, LATECOMER, 500);
	alone_pass(a, 1400);
	assert_null(alone_answered(a, LATECOMER));
	alone_pass(a, 300);
	assert_non_null(alone_answered(a, LATECOMER));
	assert_int_equal(alone_answered(a, LATECOMER)->error, ERR_BUSY);
	assert_int_equal(alone_answered(a, LATECOMER)->applied, APPLIED_NO);
	assert_int_equal(a->answer_count, 1);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_waiter_behind_a_crowd_is_answered_in_time),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
