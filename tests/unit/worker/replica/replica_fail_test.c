/* A replica whose disk or state fails: what it must no longer say or do in the moment before its process ends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "tests/common/replica_alone.h"
#include "worker/log/wal.h"
#include "worker/log/wal_format.h"
#include "worker/replica/base/context.h"
#include "worker/replica/base/work.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"

static void other_leads(struct alone *a, uint64_t leader, uint64_t term)
{
	struct raft_message m = { .type = RAFT_HEARTBEAT, .from = leader, .term = term };

	alone_raft(a, &m);
}

/* After a failed sync, the page cache shows the data as clean although it is not on the disk. The node must acknowledge
 * nothing. */
static void d6_failed_sync_ends_the_process(void **state)
{
	struct alone *a = alone_new(LIST);

	(void)state;
	alone_form(a);
	alone_elect(a);
	alone_accept(a, 2);
	a->may_die = true;
	fake_disk_fail_sync(a->disk);
	alone_write(a, 1, "key");
	assert_true(a->died);
	alone_accept(a, 2);
	assert_null(alone_answered(a, 1));
	alone_free(a);
}

/* Appends are queued when a sync fails. Another sync would succeed without the lost data, and the next batch would
 * claim that everything before it is durable. The next start would find a hole in the log and refuse it. */
static void d6_nothing_is_written_behind_a_failed_sync(void **state)
{
	struct alone *a = alone_new(LIST);
	uint64_t calls;

	(void)state;
	alone_form(a);
	other_leads(a, 2, 2);
	a->may_die = a->log_waits = true;
	alone_append(a, 2, 2, (struct raft_pos){ 1, 1 }, 100);
	alone_append(a, 2, 2, (struct raft_pos){ 2, 101 }, 1);
	alone_append(a, 2, 2, (struct raft_pos){ 2, 102 }, 1);
	fake_disk_fail_sync(a->disk);
	alone_log_turn(a);
	calls = fake_disk_calls(a->disk);
	alone_log_turn(a);
	alone_log_turn(a);
	assert_true(a->died);
	assert_int_equal(fake_disk_calls(a->disk), calls);
	a->log_waits = false;
	assert_int_equal(alone_restart(a), ERR_OK);
	assert_int_equal(alone_view(a).last.index, 1);
	alone_free(a);
}

/* The failed sync is that of a full segment. It ends an append before its entries are in the log, so those of the next
 * append, which is already queued, would not follow. */
static void d6_nothing_is_appended_behind_a_failed_append(void **state)
{
	struct alone *a = alone_new(LIST);
	size_t count = WAL_SEGMENT_LEAST / WAL_RECORD_BYTES;

	(void)state;
	alone_form(a);
	other_leads(a, 2, 2);
	a->may_die = a->log_waits = true;
	alone_append(a, 2, 2, (struct raft_pos){ 1, 1 }, count);
	alone_append(a, 2, 2, (struct raft_pos){ 2, 1 + count }, 1);
	fake_disk_fail_sync(a->disk);
	alone_log_turn(a);
	alone_log_turn(a);
	assert_true(a->died);
	a->log_waits = false;
	assert_int_equal(alone_restart(a), ERR_OK);
	alone_free(a);
}

/* The next commit would succeed without the lost changes, but with an applied index beyond them. After a restart the
 * log would not replay them, and this state would differ from the others for ever. */
static void c11_nothing_is_committed_behind_a_failed_commit(void **state)
{
	struct alone *a = alone_new(LIST);
	size_t records;

	(void)state;
	alone_form(a);
	alone_elect(a);
	alone_accept(a, 2);
	a->may_die = a->state_waits = true;
	for (uint64_t id = 1; id <= 2; id++) {
		alone_write(a, id, id == 1 ? "first" : "second");
		alone_accept(a, 2);
	}
	records = mem_table_count(mem_tables_in_force(a->tables));
	mem_table_fail_commit(mem_tables_in_force(a->tables));
	alone_state_turn(a);
	alone_state_turn(a);
	assert_true(a->died);
	assert_int_equal(mem_table_count(mem_tables_in_force(a->tables)), records);
	assert_int_equal(a->answer_count, 0);
	a->state_waits = false;
	alone_free(a);
}

/* After one lane has failed, no other lane may write anything that builds on the lost data. */
static void nothing_is_logged_behind_a_failed_commit(void **state)
{
	struct alone *a = alone_new(LIST);
	uint64_t calls;

	(void)state;
	alone_form(a);
	alone_elect(a);
	alone_accept(a, 2);
	a->may_die = a->state_waits = true;
	alone_write(a, 1, "first");
	alone_accept(a, 2);
	a->log_waits = true;
	alone_write(a, 2, "second");
	calls = fake_disk_calls(a->disk);
	mem_table_fail_commit(mem_tables_in_force(a->tables));
	alone_state_turn(a);
	alone_log_turn(a);
	assert_true(a->died);
	assert_int_equal(fake_disk_calls(a->disk), calls);
	alone_free(a);
}

static enum err run_nothing(struct replica *r, struct work *w)
{
	(void)r;
	(void)w;
	return ERR_OK;
}

static enum err run_into_damage(struct replica *r, struct work *w)
{
	(void)r;
	(void)w;
	return ERR_DAMAGED;
}

static const struct work_kind sound_kind = { run_nothing, NULL, NULL, PART_NONE, "a bystander" };
static const struct work_kind damaged_kind = { run_into_damage, NULL, NULL, PART_STATE, "the culprit" };

/* The loop takes over the state lane first, whose work has only been refused. */
static void the_lane_that_failed_first_is_named(void **state)
{
	struct alone *a = alone_new(LIST);
	struct work sound = { 0 }, damaged = { 0 };

	(void)state;
	alone_form(a);
	a->may_die = true;
	work_submit(a->replica->state_lane, &sound_kind, &sound);
	work_submit(a->replica->maintenance_lane, &damaged_kind, &damaged);
	alone_upkeep_then_state(a);
	assert_non_null(strstr(a->why, "the culprit failed"));
	alone_free(a);
}

static void the_work_that_failed_is_named_and_not_the_first_of_its_turn(void **state)
{
	struct alone *a = alone_new(LIST);
	struct work sound = { 0 }, damaged = { 0 };

	(void)state;
	alone_form(a);
	a->may_die = a->state_waits = true;
	work_submit(a->replica->state_lane, &sound_kind, &sound);
	work_submit(a->replica->state_lane, &damaged_kind, &damaged);
	alone_upkeep_then_state(a);
	assert_non_null(strstr(a->why, "the culprit failed"));
	alone_free(a);
}

static void a_failed_commit_names_the_state_whatever_shares_its_turn(void **state)
{
	struct alone *a = alone_new(LIST);
	struct work first = { 0 }, last = { 0 };

	(void)state;
	alone_form(a);
	alone_elect(a);
	alone_accept(a, 2);
	a->may_die = a->state_waits = true;
	work_submit(a->replica->state_lane, &sound_kind, &first);
	alone_write(a, 1, "key");
	alone_accept(a, 2);
	work_submit(a->replica->state_lane, &sound_kind, &last);
	mem_table_fail_commit(mem_tables_in_force(a->tables));
	alone_upkeep_then_state(a);
	assert_non_null(strstr(a->why, "the state failed"));
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(d6_failed_sync_ends_the_process),
		cmocka_unit_test(d6_nothing_is_written_behind_a_failed_sync),
		cmocka_unit_test(d6_nothing_is_appended_behind_a_failed_append),
		cmocka_unit_test(c11_nothing_is_committed_behind_a_failed_commit),
		cmocka_unit_test(nothing_is_logged_behind_a_failed_commit),
		cmocka_unit_test(the_lane_that_failed_first_is_named),
		cmocka_unit_test(the_work_that_failed_is_named_and_not_the_first_of_its_turn),
		cmocka_unit_test(a_failed_commit_names_the_state_whatever_shares_its_turn),
	};

	return cmocka_run_group_tests_name("replica that fails", tests, NULL, NULL);
}
