/* A single node purges its files. purge_test.c has the value files and the log. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdint.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "tests/common/replica_alone.h"
#include "worker/kv/format/feature.h"
#include "worker/kv/history/window.h"
#include "worker/replica/state/purger.h"

#define MIB ((uint64_t)1024 * 1024)
#define PLENTY (1000 * MIB)
#define REQUEST_ID 100
#define STEPS_MAX 200

static void pass_seconds(struct alone *a, int seconds)
{
	for (int i = 0; i < seconds * 50; i++)
		alone_pass(a, 20);
}

static uint64_t overwrite_and_compact(struct alone *a)
{
	alone_forget_answers(a);
	for (uint64_t id = 1; id <= 3; id++) {
		alone_write_bytes(a, id, "key", 1000);
		pass_seconds(a, 1);
	}
	alone_compact(a, 4, a->replica->meta.revision);
	assert_int_equal(alone_answered(a, 4)->error, ERR_OK);
	return a->replica->meta.revision;
}

static struct alone *begin_compacted(void)
{
	struct alone *a = alone_new_on("", PLENTY);

	a->level_most = FEATURE_LEVEL_MOST;
	alone_kill(a);
	overwrite_and_compact(a);
	return a;
}

static const struct alone_answer *ask_and_wait(struct alone *a, enum request_kind kind)
{
	alone_forget_answers(a);
	alone_ask(a, REQUEST_ID, kind);
	pass_seconds(a, 3);
	assert_non_null(alone_answered(a, REQUEST_ID));
	return alone_answered(a, REQUEST_ID);
}

static void expect_purged(struct alone *a)
{
	assert_null(purger_view(a->replica).doing);
	assert_int_equal(purger_view(a->replica).purged, a->replica->meta.compacted);
	assert_int_equal(mem_tables_beside(a->tables), 0);
	assert_int_equal(alone_view(a).first, alone_view(a).last.index + 1);
}

static void a_purge_makes_one_new_table_for_each_compaction(void **state)
{
	struct alone *a = begin_compacted();

	(void)state;
	for (int i = 0; i < 2; i++) {
		assert_int_equal(ask_and_wait(a, REQUEST_PURGE)->error, ERR_OK);
		expect_purged(a);
		assert_int_equal(mem_tables_adopted(a->tables), 1);
	}
	overwrite_and_compact(a);
	ask_and_wait(a, REQUEST_DEFRAGMENT);
	expect_purged(a);
	assert_int_equal(mem_tables_adopted(a->tables), 2);
	alone_free(a);
}

static void defragment_is_answered_only_when_it_is_done(void **state)
{
	struct alone *a = begin_compacted();

	(void)state;
	a->upkeep_waits = true;
	alone_ask(a, REQUEST_ID, REQUEST_DEFRAGMENT);
	pass_seconds(a, 30);
	assert_null(alone_answered(a, REQUEST_ID));
	assert_int_equal(a->replica->metrics->etcd_disk_defrag_inflight->value, 1);
	a->upkeep_waits = false;
	pass_seconds(a, 1);
	assert_int_equal(alone_answered(a, REQUEST_ID)->error, ERR_OK);
	assert_int_equal(a->replica->metrics->etcd_disk_defrag_inflight->value, 0);
	expect_purged(a);
	alone_free(a);
}

static void defragment_is_refused_if_too_many_wait(void **state)
{
	struct alone *a = begin_compacted();
	uint64_t id = REQUEST_ID;

	(void)state;
	a->upkeep_waits = true;
	do {
		alone_ask(a, ++id, REQUEST_DEFRAGMENT);
		alone_pass(a, 1);
	} while (alone_answered(a, id) == NULL);
	assert_int_equal(alone_answered(a, id)->error, ERR_BUSY);
	alone_free(a);
}

static void defragment_that_was_given_up_waits_no_longer(void **state)
{
	struct alone *a = begin_compacted();

	(void)state;
	a->upkeep_waits = true;
	alone_ask(a, REQUEST_ID, REQUEST_DEFRAGMENT);
	for (uint64_t id = REQUEST_ID + 1; id < REQUEST_ID + 200; id++) {
		alone_ask(a, id, REQUEST_DEFRAGMENT);
		alone_pass(a, 1);
		assert_null(alone_answered(a, id));
		replica_cancel(a->replica, ALONE_CLIENT, id);
	}
	a->upkeep_waits = false;
	pass_seconds(a, 1);
	assert_int_equal(alone_answered(a, REQUEST_ID)->error, ERR_OK);
	alone_free(a);
}

static void a_purge_is_answered_in_time_and_goes_on(void **state)
{
	struct alone *a = begin_compacted();

	(void)state;
	a->upkeep_waits = true;
	assert_int_equal(ask_and_wait(a, REQUEST_PURGE)->error, ERR_OK);
	assert_int_equal(purger_view(a->replica).purged, 0);
	assert_string_equal(purger_view(a->replica).doing, "removing the old state");
	a->upkeep_waits = false;
	pass_seconds(a, 1);
	expect_purged(a);
	alone_free(a);
}

static void a_request_during_a_purge_gets_its_own_compaction_purged(void **state)
{
	struct alone *a = begin_compacted();
	uint64_t revision;

	(void)state;
	a->upkeep_waits = true;
	ask_and_wait(a, REQUEST_PURGE);
	revision = overwrite_and_compact(a);
	ask_and_wait(a, REQUEST_PURGE);
	a->upkeep_waits = false;
	pass_seconds(a, 2);
	assert_int_equal(purger_view(a->replica).purged, revision);
	alone_free(a);
}

static void a_table_that_does_not_fit_fails_the_purge_with_its_cause(void **state)
{
	struct alone *a = begin_compacted();
	const struct alone_answer *answer;

	(void)state;
	fake_disk_set_free(a->disk, 2 * replica_free_mark_bytes(a->replica->o.segment_bytes));
	pass_seconds(a, 2);
	answer = ask_and_wait(a, REQUEST_PURGE);
	assert_int_equal(answer->error, ERR_CONFLICT);
	assert_non_null(
	    strstr(answer->text, "while copying state.db: the filesystem has too little space free="));
	assert_int_equal(ask_and_wait(a, REQUEST_DEFRAGMENT)->error, ERR_CONFLICT);
	assert_int_equal(purger_view(a->replica).purged, 0);

	fake_disk_set_free(a->disk, PLENTY);
	pass_seconds(a, 30);
	assert_int_equal(mem_tables_adopted(a->tables), 0);
	assert_int_equal(ask_and_wait(a, REQUEST_PURGE)->error, ERR_OK);
	expect_purged(a);
	alone_free(a);
}

static void a_purge_without_progress_ends(void **state)
{
	struct alone *a = begin_compacted();

	(void)state;
	a->upkeep_waits = true;
	ask_and_wait(a, REQUEST_PURGE);
	for (int i = 0; i < 10 * 60; i++)
		alone_pass(a, 1000);
	assert_null(purger_view(a->replica).doing);
	assert_non_null(strstr(purger_view(a->replica).failure, "no progress"));
	alone_free(a);
}

static void a_node_that_is_killed_at_any_step_can_purge_again(void **state)
{
	bool is_over = false;

	(void)state;
	for (int steps = 0; !is_over; steps++) {
		struct alone *a = begin_compacted();
		struct kv_hash hash = a->replica->meta.hash;

		assert_true(steps < STEPS_MAX);
		a->state_waits = true;
		alone_ask(a, REQUEST_ID, REQUEST_PURGE);
		for (int i = 0; i < steps; i++) {
			alone_state_turn(a);
			alone_pass(a, 20);
		}
		is_over = purger_view(a->replica).doing == NULL;
		a->state_waits = false;
		alone_kill(a);
		pass_seconds(a, 2);
		ask_and_wait(a, REQUEST_PURGE);
		expect_purged(a);
		assert_memory_equal(&hash, &a->replica->meta.hash, sizeof(hash));
		alone_free(a);
	}
}

/* A start without the compaction would take the blanks for values. */
static void a_revision_is_blanked_only_when_its_compaction_is_durable(void **state)
{
	struct alone *a = begin_compacted();

	(void)state;
	a->upkeep_waits = true;
	overwrite_and_compact(a);
	a->state_waits = true;
	alone_ask(a, REQUEST_ID, REQUEST_PURGE);
	for (int steps = 0; !window_begins_blanked(kv_window(a->replica->kv)); steps++) {
		assert_true(steps < STEPS_MAX);
		alone_pass(a, 20);
		alone_state_turn(a);
	}
	assert_int_equal(mem_table_volatile(a->replica->table), 0);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_purge_makes_one_new_table_for_each_compaction),
		cmocka_unit_test(defragment_is_answered_only_when_it_is_done),
		cmocka_unit_test(defragment_is_refused_if_too_many_wait),
		cmocka_unit_test(defragment_that_was_given_up_waits_no_longer),
		cmocka_unit_test(a_purge_is_answered_in_time_and_goes_on),
		cmocka_unit_test(a_request_during_a_purge_gets_its_own_compaction_purged),
		cmocka_unit_test(a_table_that_does_not_fit_fails_the_purge_with_its_cause),
		cmocka_unit_test(a_revision_is_blanked_only_when_its_compaction_is_durable),
		cmocka_unit_test(a_purge_without_progress_ends),
		cmocka_unit_test(a_node_that_is_killed_at_any_step_can_purge_again),
	};

	return cmocka_run_group_tests_name("purger", tests, NULL, NULL);
}
