/*
 * When the state of a replica commits.
 *
 * links: worker/replica/ worker/raft/ worker/log/ worker/kv/ tests/common/replica_alone.c tests/unit/kept_log.c
 *	tests/common/fake_disk.c tests/common/mem_table.c tests/common/mem_tables.c common/os/ballast.c common/buf.c
 *	common/clock.c common/crc.c common/os/disk.c common/err.c common/os/lane.c common/report/log_limit.c common/mem.c common/ipc/member.c
 *	common/report/metric.c common/random.c common/os/random_secret.c common/report/status.c common/wire.c -lxxhash
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/mem_table.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/write_behind.h"

#define BEHIND_MS 200

static struct alone *begin(void)
{
	struct alone *a = alone_new("");

	alone_write(a, 1, "key");
	alone_pass(a, 2000);
	a->write_behind = span_ms(BEHIND_MS);
	alone_kill(a);
	alone_pass(a, 2000);
	alone_pass(a, 100);
	return a;
}

/* The index that a start would find. The table gets it only with a commit. */
static uint64_t stored(struct alone *a)
{
	struct kv *kv;
	uint64_t index;

	assert_int_equal(kv_open(&kv, a->replica->table), ERR_OK);
	index = kv_meta(kv)->applied_index;
	kv_close(kv);
	return index;
}

/* Returns by how many entries the table was behind at most. */
static uint64_t write_steadily(struct alone *a, int count, size_t bytes, int64_t pause_ms)
{
	uint64_t most = 0;

	while (count-- > 0) {
		alone_forget_answers(a);
		alone_write_bytes(a, 2, "key", bytes);
		alone_pass(a, pause_ms);
		assert_int_equal(alone_answered(a, 2)->error, ERR_OK);
		assert_true(maintenance_durable(a->replica) <= stored(a));
		if (alone_view(a).applied - stored(a) > most)
			most = alone_view(a).applied - stored(a);
	}
	return most;
}

static void it_commits_when_writes_pause(void **state)
{
	struct alone *a = begin();

	(void)state;
	assert_int_equal(write_steadily(a, 5, 1, 1), 5);
	alone_pass(a, 20);
	assert_int_equal(stored(a), alone_view(a).applied);
	assert_int_equal(write_behind_deadline(a->replica).ns, INSTANT_NEVER.ns);
	alone_pass(a, 10000);
	assert_int_equal(maintenance_durable(a->replica), stored(a));
	alone_free(a);
}

static void steady_writes_are_committed_by_time_or_by_volume(void **state)
{
	struct alone *a = begin();

	(void)state;
	assert_in_range(write_steadily(a, 100, 1, 10), BEHIND_MS / 10 - 1, BEHIND_MS / 10);
	alone_pass(a, 20);
	assert_in_range(write_steadily(a, 200, WAL_SEGMENT_LEAST / 20, 0), 9, 10);
	alone_free(a);
}

static void small_steady_writes_get_a_checkpoint_once_a_minute(void **state)
{
	struct alone *a = begin();
	uint64_t before;

	(void)state;
	alone_pass(a, 10000);
	before = maintenance_durable(a->replica);
	write_steadily(a, 55, 1, 1000);
	assert_int_equal(maintenance_durable(a->replica), before);
	write_steadily(a, 10, 1, 1000);
	assert_true(maintenance_durable(a->replica) > before + 50);
	alone_free(a);
}

static void a_checkpoint_counts_only_for_what_is_committed(void **state)
{
	struct alone *a = begin();

	(void)state;
	write_steadily(a, 5, 1, 1);
	maintenance_want(a->replica, MAINTENANCE_CHECKPOINT, span_ms(0));
	alone_pass(a, 1);
	assert_int_equal(maintenance_durable(a->replica), alone_view(a).applied - 5);
	alone_free(a);
}

static void a_stop_commits_and_else_the_log_brings_the_rest(void **state)
{
	(void)state;
	for (uint64_t lost = 0; lost <= 5; lost += 5) {
		struct alone *a = begin();
		struct kv_meta before;

		write_steadily(a, 5, 1, 1);
		before = a->replica->meta;
		if (lost > 0)
			mem_table_fail_commit(a->replica->table);
		alone_kill(a);
		assert_int_equal(stored(a), before.applied_index - lost);
		alone_pass(a, 2000);
		assert_memory_equal(&a->replica->meta.hash, &before.hash, sizeof(before.hash));
		alone_free(a);
	}
}

static void members_are_committed_at_once(void **state)
{
	struct alone *a = alone_follower_of("n1=n1:1, n2=n2:1, n3=n3:1", 2);

	(void)state;
	a->replica->o.write_behind = span_ms(BEHIND_MS);
	alone_replicate(a, 2, &(struct kv_step){ .kind = STEP_PUT, .key = bytes_text("key") });
	assert_true(stored(a) < alone_view(a).applied);
	alone_append_one(a, 2, ENTRY_CONFIG, blob_ref(raft_config(a->replica->raft)->data));
	assert_int_equal(stored(a), alone_view(a).applied);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(it_commits_when_writes_pause),
		cmocka_unit_test(steady_writes_are_committed_by_time_or_by_volume),
		cmocka_unit_test(small_steady_writes_get_a_checkpoint_once_a_minute),
		cmocka_unit_test(a_checkpoint_counts_only_for_what_is_committed),
		cmocka_unit_test(a_stop_commits_and_else_the_log_brings_the_rest),
		cmocka_unit_test(members_are_committed_at_once),
	};

	return cmocka_run_group_tests_name("write_behind", tests, NULL, NULL);
}
