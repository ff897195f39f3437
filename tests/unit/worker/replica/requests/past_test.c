/* Reads of revisions that a node does not have. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
/* cmocka wants these before it. */
#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/base/context.h"
#include "worker/kv/history/versions.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define LEADER 2
#define OTHER 3

static struct alone *a;
static uint32_t time_ms; /* of each read */

static void replicate_put(void)
{
	alone_replicate(a, LEADER, &(struct kv_step){ .kind = STEP_PUT, .key = bytes_text("k") });
}

static void follow_at(unsigned level)
{
	a = alone_new(LIST);
	a->level_most = FEATURE_LEVEL_MOST;
	a->level_said = level;
	alone_kill(a);
	alone_form(a);
	alone_append(a, LEADER, 2, alone_view(a).last, 1);
	for (int i = 0; i < 9; i++)
		replicate_put();
}

/* A follower at revision 10, with the floor at 5. */
static int setup(void **state)
{
	(void)state;
	time_ms = 5000;
	follow_at(FEATURE_LEVEL_MOST);
	window_drop_below(kv_window(a->replica->kv), 6);
	alone_clear(a);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	alone_free(a);
	return 0;
}

static void ask_step(enum read_level level, const struct kv_step *step, uint64_t min_revision)
{
	struct ipc_request q = { .id = 1,
		.kind = REQUEST_READ,
		.level = level,
		.time_ms = time_ms,
		.min_revision = min_revision };
	struct buf txn = { 0 };

	alone_put_txn(&txn, step);
	q.operation = buf_bytes(&txn);
	alone_forget_answers(a);
	alone_clear(a);
	replica_request(a->replica, ALONE_CLIENT, &q, a->now);
	alone_pass(a, 1);
	buf_free(&txn);
}

static void ask(enum read_level level, uint64_t revision, uint64_t min_revision)
{
	ask_step(level, &(struct kv_step){ .kind = STEP_COUNT, .flags = KV_REVISION, .revision = revision },
	    min_revision);
}

/* Answers the one question that was sent, which must have gone to this node. */
static void tell_as(uint64_t from, struct peer_tell m)
{
	struct buf frame = { 0 };
	struct peer_ask asked = { 0 };

	assert_int_equal(alone_sent(a, PEER_ASK), 1);
	assert_null(alone_answered(a, 1));
	for (size_t i = 0; i < a->frame_count; i++) {
		struct reader r = reader_of(blob_bytes(a->frames[i].bytes));

		if (wire_get_u8(&r) == PEER_ASK && peer_ask_get(&r, &asked))
			assert_int_equal(a->frames[i].to, from);
	}
	m.start = a->replica->identity.start;
	m.number = asked.number;
	m.revision = 10;
	wire_put_u8(&frame, PEER_TELL);
	peer_tell_put(&frame, &m);
	alone_clear(a);
	alone_receive(a, from, &frame);
}

static void tell_result(uint64_t from, const struct kv_result *told)
{
	struct buf result = { 0 };

	kv_result_put(&result, told);
	tell_as(from, (struct peer_tell){ .result = buf_bytes(&result) });
	buf_free(&result);
}

static void tell(uint64_t from, enum err e, uint64_t floor)
{
	tell_result(from, &(struct kv_result){ .error = e, .revision = 10, .present = floor });
}

static void leader_tells(enum err e, uint64_t floor)
{
	tell(LEADER, e, floor);
}

static void expect_result(enum err e, uint64_t floor)
{
	struct kv_result result;
	struct reader r;

	assert_non_null(alone_answered(a, 1));
	r = reader_of(blob_bytes(alone_answered(a, 1)->result));
	assert_true(kv_result_get(&r, &result));
	assert_int_equal(result.error, e);
	assert_int_equal(result.present, floor);
}

static void the_leader_answers_below_the_floor(void **state)
{
	(void)state;
	ask(LEVEL_STALE, 5, 0);
	expect_result(ERR_OK, 0);
	ask(LEVEL_STALE, 4, 0);
	leader_tells(ERR_OK, 0);
	expect_result(ERR_OK, 0);
}

static void a_refusal_names_the_lowest_of_all_floors(void **state)
{
	(void)state;
	ask(LEVEL_STALE, 2, 0);
	leader_tells(ERR_COMPACTED, 3);
	tell(OTHER, ERR_COMPACTED, 4);
	expect_result(ERR_COMPACTED, 3);
	ask(LEVEL_STALE, 2, 0);
	leader_tells(ERR_COMPACTED, 8);
	tell(OTHER, ERR_COMPACTED, 9);
	expect_result(ERR_COMPACTED, 5);
}

static void another_member_answers_what_the_leader_lacks(void **state)
{
	(void)state;
	ask(LEVEL_STALE, 2, 0);
	leader_tells(ERR_COMPACTED, 8);
	tell(OTHER, ERR_OK, 0);
	expect_result(ERR_OK, 0);
}

static void ask_awaited_events(uint64_t after)
{
	struct buf keys = { 0 }, watch = { 0 };

	a->replica->o.awaits_past = true;
	kv_keys_put(&keys, &(struct kv_keys){ .key = bytes_text("k") });
	kv_watch_put(&watch, &(struct kv_watch){ .revision = after, .keys = buf_bytes(&keys) });
	ask_step(LEVEL_STALE, &(struct kv_step){ .kind = STEP_EVENTS, .value = buf_bytes(&watch) }, 0);
	buf_free(&keys);
	buf_free(&watch);
}

static void only_the_leader_refuses(void)
{
	leader_tells(ERR_COMPACTED, 8);
	tell_as(OTHER, (struct peer_tell){ .error = ERR_INTERNAL });
}

static void a_watch_awaits_all_members_for_two_minutes(void **state)
{
	(void)state;
	ask_awaited_events(2);
	only_the_leader_refuses();
	assert_int_equal(alone_answered(a, 1)->error, ERR_BUSY);
	ask_awaited_events(2);
	leader_tells(ERR_COMPACTED, 8);
	tell(OTHER, ERR_COMPACTED, 9);
	expect_result(ERR_COMPACTED, 5);
	a->replica->backfill_since.ns -= span_ms(120000).ns;
	ask_awaited_events(2);
	only_the_leader_refuses();
	expect_result(ERR_COMPACTED, 5);
}

static void other_reads_and_watches_below_a_compaction_await_nobody(void **state)
{
	(void)state;
	alone_replicate(
	    a, LEADER, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 3 });
	ask_awaited_events(2);
	only_the_leader_refuses();
	expect_result(ERR_COMPACTED, 5);
	ask(LEVEL_STALE, 4, 0);
	only_the_leader_refuses();
	expect_result(ERR_COMPACTED, 5);
}

static void an_awaiting_watch_outlasts_an_election(void **state)
{
	(void)state;
	while (alone_view(a).leader != 0)
		alone_pass(a, 100);
	ask_awaited_events(2);
	assert_null(alone_answered(a, 1));
}

static void a_read_of_the_level_leader_does_not_end_at_the_leader(void **state)
{
	(void)state;
	ask(LEVEL_LEADER, 6, 0);
	leader_tells(ERR_COMPACTED, 8);
	assert_null(alone_answered(a, 1));
	assert_int_not_equal(alone_asked(a), 0);
}

static void a_leader_asks_its_followers(void **state)
{
	(void)state;
	alone_elect(a);
	alone_accept_all(a);
	ask(LEVEL_STALE, 2, 0);
	tell(2, ERR_COMPACTED, 8);
	tell(3, ERR_OK, 0);
	expect_result(ERR_OK, 0);
}

static void a_member_that_fails_is_passed_over_unless_it_is_only_busy(void **state)
{
	(void)state;
	ask(LEVEL_STALE, 2, 0);
	leader_tells(ERR_COMPACTED, 4);
	tell_as(OTHER, (struct peer_tell){ .error = ERR_NOT_LEADER });
	expect_result(ERR_COMPACTED, 4);
	ask(LEVEL_STALE, 2, 0);
	leader_tells(ERR_COMPACTED, 4);
	tell_as(OTHER, (struct peer_tell){ .error = ERR_BUSY });
	assert_int_equal(alone_answered(a, 1)->error, ERR_BUSY);
}

static void tell_reach(uint64_t from, uint64_t floor)
{
	struct buf reach = { 0 }, step = { 0 };

	kv_reach_put(&reach, &(struct kv_reach){ .floor = floor, .reached = 1 });
	kv_step_result_put(
	    &step, &(struct kv_step_result){ .kind = STEP_GET_REVISION, .records = buf_bytes(&reach) });
	tell_result(from, &(struct kv_result){ .revision = 10, .steps = buf_bytes(&step) });
	alone_pass(a, 1);
	buf_free(&reach);
	buf_free(&step);
}

static void expect_reach(uint64_t floor)
{
	struct kv_step_result step;
	struct kv_result result;
	struct kv_reach reach = { 0 };
	struct reader r;

	assert_non_null(alone_answered(a, 1));
	r = reader_of(blob_bytes(alone_answered(a, 1)->result));
	assert_true(kv_result_get(&r, &result) && reach_of_result(&result, &step, &reach));
	assert_int_equal(reach.floor, floor);
}

static void the_window_that_reaches_further_answers(void **state)
{
	const struct kv_step second = { .kind = STEP_GET_REVISION, .flags = KV_EXTENDED, .number = 2 };

	(void)state;
	ask_step(LEVEL_STALE, &second, 0);
	tell_reach(LEADER, 4);
	tell_reach(OTHER, 3);
	expect_reach(3);
	ask_step(LEVEL_STALE, &second, 0);
	tell_reach(LEADER, 3);
	tell_reach(OTHER, 4);
	tell_reach(LEADER, 3);
	expect_reach(3);
	ask_step(LEVEL_STALE, &second, 0);
	tell_reach(LEADER, 8);
	tell_reach(OTHER, 9);
	expect_reach(5);
}

static void a_stale_history_ends_at_the_own_floor(void **state)
{
	(void)state;
	ask_step(LEVEL_STALE, &(struct kv_step){ .kind = STEP_HISTORY, .key = bytes_text("k") }, 0);
	expect_reach(5);
}

static void a_member_at_its_limit_tells_the_asking_one(void **state)
{
	struct buf txn = { 0 }, frame = { 0 };

	(void)state;
	a->replica->o.requests_max = 0;
	alone_put_txn(&txn, &(struct kv_step){ .kind = STEP_COUNT, .flags = KV_REVISION, .revision = 2 });
	wire_put_u8(&frame, PEER_ASK);
	peer_ask_put(&frame, &(struct peer_ask){ .number = 1,
				 .kind = REQUEST_READ,
				 .level = LEVEL_STALE,
				 .time_ms = time_ms,
				 .operation = buf_bytes(&txn) });
	alone_receive(a, OTHER, &frame);
	assert_int_equal(alone_sent(a, PEER_TELL), 1);
	buf_free(&txn);
}

static void hear_heartbeats_only(int count)
{
	for (int i = 0; i < count; i++) {
		alone_append(a, LEADER, 2, alone_view(a).last, 0);
		alone_pass(a, 100);
	}
}

static void a_lost_question_is_asked_again(void **state)
{
	(void)state;
	ask(LEVEL_STALE, 2, 0);
	alone_clear(a);
	for (int i = 0; i < 40 && alone_sent(a, PEER_ASK) == 0; i++)
		hear_heartbeats_only(1);
	leader_tells(ERR_OK, 0);
	expect_result(ERR_OK, 0);
}

static void a_silent_leader_causes_a_timeout_and_no_refusal(void **state)
{
	(void)state;
	ask(LEVEL_STALE, 2, 0);
	hear_heartbeats_only(52);
	assert_int_equal(alone_answered(a, 1)->error, ERR_TIMEOUT);
}

static void a_silent_member_is_passed_over(void **state)
{
	(void)state;
	ask(LEVEL_STALE, 2, 0);
	leader_tells(ERR_COMPACTED, 4);
	hear_heartbeats_only(45);
	expect_result(ERR_COMPACTED, 4);
}

static void time_out_after_the_leader(void)
{
	time_ms = 300;
	ask(LEVEL_STALE, 2, 0);
	leader_tells(ERR_COMPACTED, 3);
	hear_heartbeats_only(7);
	assert_int_equal(alone_answered(a, 1)->error, ERR_TIMEOUT);
}

static void a_repeated_read_goes_on_where_its_time_ran_out(void **state)
{
	(void)state;
	time_out_after_the_leader();
	ask(LEVEL_STALE, 1, 0);
	leader_tells(ERR_OK, 0);
	ask(LEVEL_STALE, 2, 0);
	tell(OTHER, ERR_COMPACTED, 4);
	expect_result(ERR_COMPACTED, 3);
	ask(LEVEL_STALE, 2, 0);
	leader_tells(ERR_OK, 0);
}

/* The read of a watch asks for as many bytes as its client has room for, and each progress mark takes some of those. */
static void a_read_goes_on_also_with_another_limit(void **state)
{
	struct kv_step step = { .kind = STEP_RANGE, .flags = KV_REVISION, .revision = 2, .limit = 100 };

	(void)state;
	time_ms = 300;
	ask_step(LEVEL_STALE, &step, 0);
	leader_tells(ERR_COMPACTED, 3);
	hear_heartbeats_only(7);
	assert_int_equal(alone_answered(a, 1)->error, ERR_TIMEOUT);
	step.limit--;
	ask_step(LEVEL_STALE, &step, 0);
	tell(OTHER, ERR_OK, 0);
	expect_result(ERR_OK, 0);
}

static void a_read_that_is_repeated_much_later_asks_everybody(void **state)
{
	(void)state;
	time_out_after_the_leader();
	hear_heartbeats_only(110);
	ask(LEVEL_STALE, 2, 0);
	leader_tells(ERR_OK, 0);
	expect_result(ERR_OK, 0);
}

static void a_read_that_is_repeated_under_another_leader_asks_everybody(void **state)
{
	(void)state;
	time_out_after_the_leader();
	alone_append(a, OTHER, 3, alone_view(a).last, 0);
	ask(LEVEL_STALE, 2, 0);
	tell(OTHER, ERR_COMPACTED, 4);
	tell(LEADER, ERR_COMPACTED, 4);
	expect_result(ERR_COMPACTED, 4);
}

static void the_silence_of_a_member_adds_up_over_repeated_reads(void **state)
{
	int repetitions = 0;

	(void)state;
	for (time_out_after_the_leader(); alone_answered(a, 1)->error == ERR_TIMEOUT; repetitions++) {
		assert_true(repetitions < 10);
		ask(LEVEL_STALE, 2, 0);
		hear_heartbeats_only(7);
	}
	assert_true(repetitions >= 2);
	expect_result(ERR_COMPACTED, 3);
}

static void a_read_that_has_asked_waits_for_the_next_leader(void **state)
{
	(void)state;
	ask(LEVEL_STALE, 2, 0);
	for (int i = 0; i < 30; i++)
		alone_pass(a, 100);
	assert_int_equal(alone_view(a).leader, 0);
	alone_clear(a);
	alone_append(a, LEADER, 3, alone_view(a).last, 0);
	leader_tells(ERR_OK, 0);
	expect_result(ERR_OK, 0);
}

static void a_stale_read_without_a_leader_gets_the_own_floor(void **state)
{
	(void)state;
	for (int i = 0; i < 30; i++)
		alone_pass(a, 100);
	ask(LEVEL_STALE, 2, 0);
	expect_result(ERR_COMPACTED, 5);
}

static void nobody_is_asked_below_a_compaction(void **state)
{
	(void)state;
	alone_replicate(
	    a, LEADER, &(struct kv_step){ .kind = STEP_COMPACT, .flags = KV_REVISION, .revision = 7 });
	ask(LEVEL_STALE, 6, 0);
	expect_result(ERR_COMPACTED, 7);
}

static void a_follower_that_may_lag_calls_no_revision_future(void **state)
{
	(void)state;
	ask(LEVEL_STALE, 11, 0);
	assert_null(alone_answered(a, 1));
	assert_int_not_equal(alone_asked(a), 0);
}

static void min_revision_waits_for_a_change_not_for_an_entry(void **state)
{
	(void)state;
	ask(LEVEL_STALE, 10, 11);
	alone_append(a, LEADER, 2, alone_view(a).last, 5);
	assert_null(alone_answered(a, 1));
	replicate_put();
	expect_result(ERR_OK, 0);
}

static void the_window_survives_a_kill_and_ages_without_writes(void **state)
{
	(void)state;
	alone_kill(a);
	assert_in_range(kv_floor(a->replica->kv), 1, 5);
	a->replica->o.window_age = span_ms(3000);
	a->deaf = true;
	for (int i = 0; i < 5; i++) {
		assert_true(i > 2 || kv_floor(a->replica->kv) <= 5);
		alone_pass(a, 1000);
	}
	assert_int_equal(kv_floor(a->replica->kv), 10);
}

/* Removed files may come back after a power failure, and an archive holds aged revisions beside others. */
static void what_has_aged_stays_away_after_a_restart(void **state)
{
	(void)state;
	a->replica->o.window_age = span_ms(3000);
	a->deaf = true;
	alone_pass(a, 100);
	for (int i = 0; i < 5; i++)
		alone_pass(a, 1000);
	assert_int_equal(kv_floor(a->replica->kv), 10);
	fake_disk_after_power_cut(a->disk, &(struct random){ 1 }, 0);
	alone_kill(a);
	assert_int_equal(kv_floor(a->replica->kv), 10);
}

/* A leader of an earlier version would drop the question. */
static void a_cluster_of_a_lower_level_says_what_it_lacks(void **state)
{
	(void)state;
	alone_free(a);
	follow_at(1);
	for (int i = 0; i < 2; i++) {
		ask(i == 0 ? LEVEL_STALE : LEVEL_LEADER, 10, 0);
		assert_non_null(alone_answered(a, 1));
		assert_int_equal(alone_answered(a, 1)->error, ERR_VERSION);
		assert_non_null(strstr(alone_answered(a, 1)->text, "needs feature level 2"));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(the_leader_answers_below_the_floor, setup, teardown),
		cmocka_unit_test_setup_teardown(a_refusal_names_the_lowest_of_all_floors, setup, teardown),
		cmocka_unit_test_setup_teardown(the_window_that_reaches_further_answers, setup, teardown),
		cmocka_unit_test_setup_teardown(a_stale_history_ends_at_the_own_floor, setup, teardown),
		cmocka_unit_test_setup_teardown(a_lost_question_is_asked_again, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_silent_leader_causes_a_timeout_and_no_refusal, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_read_that_has_asked_waits_for_the_next_leader, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_stale_read_without_a_leader_gets_the_own_floor, setup, teardown),
		cmocka_unit_test_setup_teardown(what_has_aged_stays_away_after_a_restart, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    another_member_answers_what_the_leader_lacks, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_read_of_the_level_leader_does_not_end_at_the_leader, setup, teardown),
		cmocka_unit_test_setup_teardown(a_leader_asks_its_followers, setup, teardown),
		cmocka_unit_test_setup_teardown(a_member_at_its_limit_tells_the_asking_one, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_member_that_fails_is_passed_over_unless_it_is_only_busy, setup, teardown),
		cmocka_unit_test_setup_teardown(a_watch_awaits_all_members_for_two_minutes, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    other_reads_and_watches_below_a_compaction_await_nobody, setup, teardown),
		cmocka_unit_test_setup_teardown(an_awaiting_watch_outlasts_an_election, setup, teardown),
		cmocka_unit_test_setup_teardown(a_silent_member_is_passed_over, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_repeated_read_goes_on_where_its_time_ran_out, setup, teardown),
		cmocka_unit_test_setup_teardown(a_read_goes_on_also_with_another_limit, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_read_that_is_repeated_much_later_asks_everybody, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_read_that_is_repeated_under_another_leader_asks_everybody, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    the_silence_of_a_member_adds_up_over_repeated_reads, setup, teardown),
		cmocka_unit_test_setup_teardown(nobody_is_asked_below_a_compaction, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_follower_that_may_lag_calls_no_revision_future, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    min_revision_waits_for_a_change_not_for_an_entry, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    the_window_survives_a_kill_and_ages_without_writes, setup, teardown),
		cmocka_unit_test_setup_teardown(
		    a_cluster_of_a_lower_level_says_what_it_lacks, setup, teardown),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("past", tests, NULL, NULL);
}
