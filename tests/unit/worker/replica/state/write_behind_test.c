/* When the state of a replica commits. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "tests/common/mem_table.h"
#include "tests/common/replica_alone.h"
#include "worker/kv/table/removals.h"
#include "worker/replica/base/space.h"
#include "worker/replica/state/maintenance.h"
#include "worker/replica/state/stagger.h"
#include "worker/replica/state/write_behind.h"

#define BEHIND_MS 200
#define MANY 10000 /* keys, whose delete is large */
#define STEP_ROWS 256

static struct alone *begin(void)
{
	struct alone *a = alone_new("");

	alone_write(a, 1, "key");
	alone_pass(a, 2000);
	a->write_behind = span_ms(BEHIND_MS);
	alone_kill(a);
	alone_pass(a, 2000);
	alone_pass(a, BEHIND_MS);
	alone_pass(a, BEHIND_MS);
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

static void a_pause_brings_no_commit_before_its_time(void **state)
{
	struct alone *a = begin();

	(void)state;
	assert_int_equal(write_steadily(a, 5, 1, 1), 5);
	alone_pass(a, BEHIND_MS - 6);
	assert_int_equal(stored(a), alone_view(a).applied - 5);
	alone_pass(a, 1);
	assert_int_equal(stored(a), alone_view(a).applied);
	alone_pass(a, 0);
	assert_int_equal(mem_table_volatile(a->replica->table), 0);
	assert_int_equal(write_behind_deadline(a->replica).ns, INSTANT_NEVER.ns);
	alone_pass(a, 10000);
	assert_int_equal(maintenance_durable(a->replica), stored(a));
	alone_free(a);
}

static void a_pause_brings_a_checkpoint_only_after_many_writes(void **state)
{
	struct alone *a = begin();
	uint64_t before;

	(void)state;
	alone_pass(a, 10000);
	before = maintenance_durable(a->replica);
	write_steadily(a, 4, 1, 12000);
	assert_int_equal(maintenance_durable(a->replica), before);
	write_steadily(a, 10, WAL_SEGMENT_LEAST / 10, 1);
	alone_pass(a, BEHIND_MS);
	assert_int_equal(maintenance_durable(a->replica), before);
	alone_pass(a, 10000 - BEHIND_MS);
	assert_int_equal(maintenance_durable(a->replica), alone_view(a).applied);
	alone_free(a);
}

static void a_full_disk_commits_without_delay(void **state)
{
	struct alone *a = alone_new_on("", (uint64_t)200 << 20);

	(void)state;
	alone_write(a, 1, "key");
	alone_pass(a, 2000);
	write_steadily(a, 2, 1, 2000);
	a->replica->o.write_behind = span_ms(BEHIND_MS);
	assert_int_equal(write_steadily(a, 5, 1, 1), 5);
	fake_disk_set_free(a->disk, space_of(a->replica)->marks.full - 1);
	assert_int_equal(space_look(a->replica), ERR_OK);
	alone_pass(a, 0);
	alone_pass(a, 1);
	assert_int_equal(stored(a), alone_view(a).applied);
	alone_free(a);
}

static void a_small_window_is_committed_before_its_memory_is_full(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->replica->o.window_memory = 4000;
	assert_in_range(write_steadily(a, 50, 1, 0), 5, 15);
	alone_free(a);
}

static void each_member_has_its_own_thresholds(void **state)
{
	struct alone *a = alone_follower_of("n1=n1:1, n2=n2:1, n3=n3:1", 2);
	uint64_t *members = (uint64_t *)(uintptr_t)raft_config(a->replica->raft)->members;

	(void)state;
	a->replica->o.write_behind = span_ms(160);
	for (int rank = 0; rank < 3; rank++) {
		members[rank] = a->self;
		members[(rank + 1) % 3] = 2;
		members[(rank + 2) % 3] = 3;
		assert_int_equal(stagger_threshold(a->replica, 1600), 1600 - 100 * rank);
		alone_replicate(a, 2, &(struct kv_step){ .kind = STEP_PUT, .key = bytes_text("key") });
		alone_pass(a, 159 - 10 * rank);
		assert_true(stored(a) < alone_view(a).applied);
		alone_pass(a, 1);
		assert_int_equal(stored(a), alone_view(a).applied);
	}
	alone_free(a);
}

static void steady_writes_are_committed_by_time_or_by_volume(void **state)
{
	struct alone *a = begin();

	(void)state;
	assert_in_range(write_steadily(a, 100, 1, 10), BEHIND_MS / 10 - 1, BEHIND_MS / 10);
	alone_pass(a, BEHIND_MS);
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

static uint64_t table_bytes;

static struct table_facts tell_table_bytes(struct table *t)
{
	(void)t;
	return (struct table_facts){ .counted = true, .bytes = table_bytes };
}

static bool do_rows_bring_checkpoint(struct alone *a, uint64_t row_bytes)
{
	uint64_t before = maintenance_durable(a->replica);

	write_steadily(a, 1, 1, BEHIND_MS);
	maintenance_note_rows(a->replica, row_bytes);
	write_steadily(a, 1, 1, BEHIND_MS);
	alone_pass(a, BEHIND_MS);
	return maintenance_durable(a->replica) > before;
}

static void a_checkpoint_comes_after_as_many_rows_as_the_table_holds(void **state)
{
	const uint64_t mib = (uint64_t)1024 * 1024, tables[] = { 1, 20, 1000 }, rows[] = { 8, 20, 64 };
	struct alone *a = begin();
	const struct table_ops *plain = a->replica->table->ops;
	struct table_ops ops = *plain;

	(void)state;
	ops.facts = tell_table_bytes;
	a->replica->table->ops = &ops;
	a->replica->o.segment_bytes = 64 * mib;
	for (size_t i = 0; i < countof(rows); i++) {
		table_bytes = tables[i] * mib;
		assert_true(do_rows_bring_checkpoint(a, 64 * mib));
		assert_false(do_rows_bring_checkpoint(a, (rows[i] - 1) * mib));
		assert_true(do_rows_bring_checkpoint(a, mib));
	}
	a->replica->table->ops = plain;
	alone_free(a);
}

static void a_checkpoint_counts_only_for_what_is_committed(void **state)
{
	struct alone *a = begin();

	(void)state;
	write_steadily(a, 5, 1, 1);
	replica_tick(a->replica, a->now);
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

/* --- large deletes --- */

static uint64_t pending(struct alone *a)
{
	return removals_pending(kv_removals(a->replica->kv));
}

static void request_steps(struct alone *a, uint64_t id, struct buf *steps)
{
	struct buf txn = { 0 };

	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(steps) });
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){
		.id = id, .kind = REQUEST_WRITE, .time_ms = 5000, .operation = buf_bytes(&txn) },
	    a->now);
	buf_free(&txn);
	buf_free(steps);
}

static void write_steps(struct alone *a, struct buf *steps)
{
	alone_forget_answers(a);
	request_steps(a, 3, steps);
	alone_pass(a, 0);
	assert_int_equal(alone_answered(a, 3)->error, ERR_OK);
}

static struct alone *put_many(void)
{
	struct alone *a = alone_new_on("", (uint64_t)200 << 20);
	struct buf steps = { 0 };
	char key[24];

	a->write_behind = span_ms(BEHIND_MS);
	a->level_most = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_write(a, 1, "key");
	alone_pass(a, 2000);
	for (int i = 0; i < MANY; i++) {
		snprintf(key, sizeof(key), "many/%05d", i);
		kv_put_step(&steps, bytes_text(key), bytes_text("v"), bytes_text(""));
		if (i % 500 == 499)
			write_steps(a, &steps);
	}
	alone_pass(a, 1000);
	return a;
}

static struct alone *delete_many(void)
{
	struct alone *a = put_many();
	struct buf steps = { 0 };

	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_DELETE_RANGE, .key = bytes_text("many/") });
	write_steps(a, &steps);
	return a;
}

static void a_large_delete_is_answered_at_once_removed_in_steps_and_then_committed(void **state)
{
	struct alone *a = delete_many();
	uint64_t committed = stored(a);

	(void)state;
	assert_in_range(pending(a), MANY - STEP_ROWS, MANY);
	/* Neither steady writes nor a compaction put the steps off, or end them. */
	alone_compact(a, 4, a->replica->meta.revision);
	for (uint64_t before; (before = pending(a)) > 0;) {
		assert_int_equal(stored(a), committed);
		write_steadily(a, 1, 1, 1);
		assert_in_range(before - pending(a), 1, 2 * STEP_ROWS);
	}
	assert_int_equal(stored(a), alone_view(a).applied);
	alone_free(a);
}

static void large_writes_take_their_share_of_the_removal(void **state)
{
	struct alone *a = delete_many();
	int writes = 0;

	(void)state;
	for (uint64_t before; (before = pending(a)) > 0; writes++) {
		write_steadily(a, 1, WAL_SEGMENT_LEAST / 20, 0);
		assert_in_range(before - pending(a), 1, MANY / 10);
	}
	assert_in_range(writes, 10, 20);
	assert_int_equal(stored(a), alone_view(a).applied);
	alone_free(a);
}

static void members_do_not_wait_for_a_removal(void **state)
{
	struct alone *a = delete_many();
	struct kv_changes *changes = kv_changes_new();
	uint64_t index = alone_view(a).applied + 1;

	(void)state;
	assert_int_equal(kv_apply_members(a->replica->kv, index, bytes_text("members"), 1, changes), ERR_OK);
	write_behind_note(a->replica, 1, changes);
	assert_int_equal(write_behind_finish(a->replica), ERR_OK);
	assert_int_equal(stored(a), alone_view(a).applied);
	kv_changes_free(changes);
	alone_free(a);
}

/* The delete's first entry only measures its cost. The principal comes just before the second one. */
static void principals_do_not_wait_for_a_removal_that_follows_in_their_turn(void **state)
{
	struct alone *a = put_many();
	struct buf steps = { 0 }, grant = { 0 }, principal = { 0 };

	(void)state;
	alone_forget_answers(a);
	a->state_waits = true;
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_DELETE_RANGE, .key = bytes_text("many/") });
	request_steps(a, 3, &steps);
	alone_pass(a, 0);
	kv_grant_put(&grant, &(struct kv_grant){ .rights = RIGHT_READ });
	kv_principal_put(&principal, &(struct kv_principal){ .grants = buf_bytes(&grant) });
	kv_step_put(&steps, &(struct kv_step){ .kind = STEP_PUT_PRINCIPAL,
				.key = bytes_text(KV_ANONYMOUS),
				.value = buf_bytes(&principal) });
	request_steps(a, 4, &steps);
	alone_pass(a, 0);
	alone_state_turn(a);
	assert_null(alone_answered(a, 4));
	a->state_waits = false;
	alone_pass(a, 0);
	assert_int_equal(alone_answered(a, 3)->error, ERR_OK);
	assert_int_equal(alone_answered(a, 4)->error, ERR_OK);
	assert_int_equal(stored(a), alone_view(a).applied);
	buf_free(&grant);
	buf_free(&principal);
	alone_free(a);
}

static void a_removal_keeps_its_disk_space_reserved(void **state)
{
	struct alone *a = delete_many();
	uint64_t wanted;

	(void)state;
	for (uint64_t looks = space_of(a->replica)->looks; space_of(a->replica)->looks == looks;) {
		space_written(a->replica, WAL_SEGMENT_LEAST);
		alone_pass(a, 1);
	}
	wanted =
	    space_of(a->replica)->seen.free + space_of(a->replica)->seen.held - MANY * KV_DELETE_ROW_ROOM;
	assert_true(pending(a) > 0);
	assert_false(space_reserve(a->replica, wanted, 0));
	while (pending(a) > 0)
		alone_pass(a, 1);
	alone_pass(a, 1000);
	assert_true(space_reserve(a->replica, wanted, 0));
	alone_free(a);
}

static void on_little_disk_space_rows_are_removed_at_once(void **state)
{
	struct alone *a = delete_many();
	const struct space_marks *marks = &space_of(a->replica)->marks;

	(void)state;
	fake_disk_set_free(a->disk, 2 * marks->full - 1);
	assert_int_equal(space_look(a->replica), ERR_OK);
	assert_true(pending(a) > MANY / 2);
	write_steadily(a, 1, 1, 0);
	assert_int_equal(pending(a), 0);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_pause_brings_no_commit_before_its_time),
		cmocka_unit_test(a_pause_brings_a_checkpoint_only_after_many_writes),
		cmocka_unit_test(a_full_disk_commits_without_delay),
		cmocka_unit_test(a_small_window_is_committed_before_its_memory_is_full),
		cmocka_unit_test(each_member_has_its_own_thresholds),
		cmocka_unit_test(steady_writes_are_committed_by_time_or_by_volume),
		cmocka_unit_test(small_steady_writes_get_a_checkpoint_once_a_minute),
		cmocka_unit_test(a_checkpoint_comes_after_as_many_rows_as_the_table_holds),
		cmocka_unit_test(a_checkpoint_counts_only_for_what_is_committed),
		cmocka_unit_test(a_stop_commits_and_else_the_log_brings_the_rest),
		cmocka_unit_test(members_are_committed_at_once),
		cmocka_unit_test(a_large_delete_is_answered_at_once_removed_in_steps_and_then_committed),
		cmocka_unit_test(large_writes_take_their_share_of_the_removal),
		cmocka_unit_test(members_do_not_wait_for_a_removal),
		cmocka_unit_test(principals_do_not_wait_for_a_removal_that_follows_in_their_turn),
		cmocka_unit_test(a_removal_keeps_its_disk_space_reserved),
		cmocka_unit_test(on_little_disk_space_rows_are_removed_at_once),
	};

	return cmocka_run_group_tests_name("write_behind", tests, NULL, NULL);
}
