/* Which reads are done next, and that results take no more memory than they may. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/kv_steps.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/base/context.h"
#include "worker/replica/requests/reads/read_accounts.h"
#include "worker/replica/requests/reads/reads.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"

/* One node with a key that is not small, whose results may take 1000 bytes. */
static struct alone *begin(void)
{
	struct alone *a = alone_new("");

	alone_write_bytes(a, 1000, "key", READ_SMALL_BYTES);
	for (int i = 0; i < 50 && alone_answered(a, 1000) == NULL; i++)
		alone_pass(a, 100);
	assert_non_null(alone_answered(a, 1000));
	alone_read(a, 1001, LEVEL_STALE, "key"); /* nobody is looked at before the first read */
	a->replica->o.result_bytes = 1000;
	return a;
}

static void list_prefix(struct alone *a, uint64_t id, const char *prefix)
{
	struct buf steps = { 0 }, txn = { 0 };

	kv_range_step(&steps, bytes_text(prefix), bytes_text(""), 0, false);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	replica_request(a->replica, ALONE_CLIENT,
	    &(struct ipc_request){
		.id = id, .kind = REQUEST_READ, .time_ms = 5000, .operation = buf_bytes(&txn) },
	    a->now);
	alone_pass(a, 0);
	buf_free(&steps);
	buf_free(&txn);
}

static void large_results_wait_for_their_readers_and_small_ones_do_not(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->unsent = 5000;
	alone_list(a, 1, LEVEL_LINEARIZABLE);
	alone_read(a, 2, LEVEL_LINEARIZABLE, "key");
	alone_read(a, 3, LEVEL_LINEARIZABLE, "other");
	list_prefix(a, 4, "other");
	alone_pass(a, 1);
	assert_int_equal(alone_answered(a, 3)->error, ERR_OK);
	assert_int_equal(alone_answered(a, 4)->error, ERR_OK);
	a->unsent = 1000;
	alone_pass(a, 1);
	assert_null(alone_answered(a, 1));
	assert_null(alone_answered(a, 2));
	a->unsent = 999;
	alone_pass(a, 1);
	assert_true(alone_answered(a, 1)->result->size > READ_SMALL_BYTES);
	assert_true(alone_answered(a, 2)->result->size > READ_SMALL_BYTES);
	alone_free(a);
}

static void the_less_room_is_left_the_smaller_a_result_must_be(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->unsent = a->replica->o.result_bytes = 64 << 20;
	alone_read(a, 1, LEVEL_STALE, "key");
	assert_non_null(alone_answered(a, 1));
	a->unsent = 79 << 20;
	alone_read(a, 2, LEVEL_STALE, "key");
	assert_null(alone_answered(a, 2));
	alone_free(a);
}

static void a_list_that_waits_in_vain_is_answered_in_time(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->unsent = 1000;
	alone_list(a, 1, LEVEL_STALE);
	for (int i = 0; i < 55; i++)
		alone_pass(a, 100);
	assert_non_null(alone_answered(a, 1));
	assert_int_equal(alone_answered(a, 1)->error, ERR_BUSY);
	assert_int_equal(alone_answered(a, 1)->applied, APPLIED_NO);
	assert_string_equal(alone_answered(a, 1)->text,
	    "clients have not yet received earlier results of 1000 bytes, and the limit for all is 1000 "
	    "([limits] result_bytes); repeat it later");
	alone_free(a);
}

/* It waits for 5 seconds, and for 10 of overtime. */
static void ask_patiently(struct alone *a, uint64_t id, enum request_kind kind)
{
	struct ipc_request q = {
		.id = id, .kind = (uint8_t)kind, .time_ms = 5000, .spare_ms = 10000, .patient = true
	};
	struct buf txn = { 0 };

	alone_put_txn(&txn, &(struct kv_step){ .kind = kind == REQUEST_READ ? STEP_GET : STEP_PUT,
				.key = bytes_text("key") });
	q.operation = buf_bytes(&txn);
	replica_request(a->replica, ALONE_CLIENT, &q, a->now);
	buf_free(&txn);
}

static void pass_seconds(struct alone *a, int seconds)
{
	for (int i = 0; i < 10 * seconds; i++) {
		alone_clear(a);
		alone_pass(a, 100);
	}
}

static void overtime_outlasts_a_busy_state_lane_and_has_an_end(void **state)
{
	struct alone *a = begin();

	(void)state;
	alone_pass(a, 100);
	a->state_waits = true;
	ask_patiently(a, 1, REQUEST_WRITE);
	ask_patiently(a, 2, REQUEST_READ);
	alone_write(a, 3, "key");
	pass_seconds(a, 8);
	assert_int_equal(alone_answered(a, 3)->error, ERR_TIMEOUT);
	a->state_waits = false;
	pass_seconds(a, 3);
	assert_int_equal(alone_answered(a, 1)->error, ERR_OK);
	assert_int_equal(alone_answered(a, 2)->error, ERR_OK);

	a->state_waits = true;
	ask_patiently(a, 4, REQUEST_WRITE);
	pass_seconds(a, 14);
	assert_null(alone_answered(a, 4));
	pass_seconds(a, 2);
	assert_int_equal(alone_answered(a, 4)->error, ERR_TIMEOUT);
	assert_int_equal(alone_answered(a, 4)->applied, APPLIED_UNKNOWN);
	a->state_waits = false;
	alone_free(a);
}

static void say_all_is_here(void *arg, uint32_t client, struct unsent *out)
{
	(void)client;
	out->all = out->here = ((const struct alone *)arg)->unsent;
}

static void a_read_that_has_paused_takes_overtime(void **state)
{
	struct ipc_request q = { .id = 1,
		.kind = REQUEST_READ,
		.level = LEVEL_STALE,
		.time_ms = 5000,
		.spare_ms = 10000,
		.patient = true };
	struct alone *a = begin();
	struct buf txn = { 0 };

	(void)state;
	alone_write(a, 2, "a");
	alone_write(a, 3, "b");
	a->replica->o.slice_work = 1;
	a->replica->env.unsent = say_all_is_here;
	a->state_waits = true;
	alone_put_txn(&txn, &(struct kv_step){ .kind = STEP_RANGE });
	q.operation = buf_bytes(&txn);
	replica_request(a->replica, ALONE_CLIENT, &q, a->now);
	alone_pass(a, 0);
	/* Its next slice waits for room. */
	a->unsent = SIZE_MAX / 2;
	a->state_waits = false;
	pass_seconds(a, 8);
	assert_null(alone_answered(a, 1));
	a->unsent = 0;
	pass_seconds(a, 1);
	assert_int_equal(alone_answered(a, 1)->error, ERR_OK);
	buf_free(&txn);
	alone_free(a);
}

static void a_node_that_is_cut_off_takes_no_overtime(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	ask_patiently(a, 1, REQUEST_WRITE);
	ask_patiently(a, 2, REQUEST_READ);
	pass_seconds(a, 6);
	assert_non_null(alone_answered(a, 1));
	assert_non_null(alone_answered(a, 2));
	alone_free(a);
}

static void readers_of_one_worker_do_not_hold_up_another(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->unsent = 600;
	for (uint64_t id = 1; id <= 50; id++)
		alone_list(a, id, LEVEL_STALE);
	for (uint64_t id = 1; id <= 50; id++)
		assert_non_null(alone_answered(a, id));
	a->unsent = 1000;
	for (uint64_t id = 51; id <= 100; id++)
		alone_list(a, id, LEVEL_STALE);
	a->client = ALONE_CLIENT + 1;
	alone_list(a, 101, LEVEL_STALE);
	assert_null(alone_answered(a, 51));
	assert_non_null(alone_answered(a, 101));
	/* Half of the budget is the other's. */
	a->unsent = 500;
	a->client = ALONE_CLIENT;
	alone_list(a, 102, LEVEL_STALE);
	assert_non_null(alone_answered(a, 51)); /* the other one has nothing any more */
	replica_forget(a->replica, ALONE_CLIENT);
	alone_free(a);
}

static size_t answered(const struct alone *a, uint64_t first, uint64_t last)
{
	size_t count = 0;

	for (uint64_t id = first; id <= last; id++)
		count += alone_answered(a, id) != NULL;
	return count;
}

/* One result is let through however large it is, and what has not been done is done next, in its order. */
static void the_lane_makes_no_more_than_the_loop_has_room_for(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->replica->o.lane_bytes = 1;
	a->state_waits = true;
	for (uint64_t id = 1; id <= 10; id++)
		alone_list(a, id, LEVEL_STALE);
	for (uint64_t done = 1; done <= 10; done++) {
		alone_state_turn(a);
		assert_int_equal(answered(a, 1, 10), done);
		assert_int_equal(answered(a, 1, done), done);
		assert_int_equal(alone_answered(a, done)->error, ERR_OK);
	}
	alone_free(a);
}

static struct instant slow_clock(void *arg)
{
	static struct instant now;

	(void)arg;
	return now = instant_add(now, span_ms(100));
}

static void slow_reads_with_small_results_let_writes_in_between(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->replica->env.clock = slow_clock;
	a->state_waits = true;
	for (uint64_t id = 1; id <= 10; id++)
		alone_list(a, id, LEVEL_STALE);
	for (uint64_t done = 1; done <= 10; done++) {
		alone_state_turn(a);
		assert_int_equal(answered(a, 1, 10), done);
	}
	alone_free(a);
}

static void gets_that_the_lane_has_no_room_for_are_done_next(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->replica->o.lane_bytes = 1;
	a->state_waits = true;
	for (uint64_t id = 1; id <= 5; id++)
		alone_read(a, id, LEVEL_STALE, "key");
	a->state_waits = false;
	alone_pass(a, 1);
	for (uint64_t id = 1; id <= 5; id++) {
		assert_non_null(alone_answered(a, id));
		assert_int_equal(alone_answered(a, id)->error, ERR_OK);
	}
	alone_free(a);
}

/* It goes before the lists that came earlier. */
static void a_get_waits_for_one_turn_of_lists_at_most(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->replica->o.lane_bytes = 1;
	a->state_waits = true;
	for (uint64_t id = 1; id <= 10; id++)
		alone_list(a, id, LEVEL_STALE);
	alone_read(a, 11, LEVEL_STALE, "other");
	alone_state_turn(a);
	alone_state_turn(a);
	assert_non_null(alone_answered(a, 11));
	assert_int_equal(answered(a, 1, 10), 1);
	a->state_waits = false;
	alone_pass(a, 1);
	assert_int_equal(answered(a, 1, 10), 10);
	alone_free(a);
}

static void lists_whose_client_goes_are_forgotten(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->unsent = 1000;
	alone_list(a, 1, LEVEL_STALE);
	alone_list(a, 2, LEVEL_STALE);
	replica_cancel(a->replica, ALONE_CLIENT, 1);
	assert_int_equal(replica_view(a->replica).requests, 1);
	a->client = ALONE_CLIENT + 1;
	alone_list(a, 3, LEVEL_STALE);
	replica_forget(a->replica, ALONE_CLIENT);
	alone_pass(a, 1);
	assert_int_equal(replica_view(a->replica).requests, 0);
	assert_null(alone_answered(a, 2));
	assert_non_null(alone_answered(a, 3));
	alone_free(a);
}

/* The number of the n-th question that was passed on. */
static uint64_t number_asked(const struct alone *a, size_t n)
{
	for (size_t i = 0; i < a->frame_count; i++) {
		struct bytes frame = blob_bytes(a->frames[i].bytes);
		struct reader reader = reader_of(bytes_of(frame.data + 1, frame.size - 1));
		struct peer_ask m;

		if (frame.data[0] != PEER_ASK || n-- > 0)
			continue;
		assert_true(peer_ask_get(&reader, &m));
		return m.number;
	}
	fail();
	return 0;
}

static void tell_bytes(struct alone *a, uint64_t number, size_t size)
{
	static const uint8_t zeros[READ_SMALL_BYTES + 1];
	struct peer_tell m = { .start = 1, .number = number, .result = bytes_of(zeros, size) };
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_TELL);
	peer_tell_put(&frame, &m);
	replica_on_frame(a->replica, 2, buf_bytes(&frame), a->now);
	alone_pass(a, 0);
	buf_free(&frame);
}

static void tell(struct alone *a, uint64_t number)
{
	tell_bytes(a, number, 2);
}

static void a_large_result_of_the_leader_is_asked_again_when_there_is_room(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	a->replica->o.result_bytes = 1000;
	alone_read(a, 1, LEVEL_LEADER, "large");
	a->unsent = 1250;
	tell_bytes(a, number_asked(a, 0), READ_SMALL_BYTES + 1);
	alone_read(a, 2, LEVEL_LEADER, "small");
	alone_list(a, 3, LEVEL_LEADER);
	tell(a, number_asked(a, 1));
	tell(a, number_asked(a, 2));
	assert_int_equal(answered(a, 2, 3), 2);
	assert_null(alone_answered(a, 1));
	assert_int_equal(alone_sent(a, PEER_ASK), 3);
	a->unsent = 0;
	alone_pass(a, 0);
	tell_bytes(a, number_asked(a, 3), READ_SMALL_BYTES + 1);
	assert_int_equal(alone_answered(a, 1)->error, ERR_OK);
	alone_free(a);
}

static void say_600_unsent(void *arg, uint32_t client, struct unsent *out)
{
	(void)arg, (void)client;
	out->all = 600;
}

static void workers_share_the_room_for_results_of_the_leader(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	a->replica->o.result_bytes = 1000;
	alone_list(a, 1, LEVEL_LEADER);
	a->client = ALONE_CLIENT + 1;
	alone_list(a, 2, LEVEL_LEADER);
	a->replica->env.unsent = say_600_unsent;
	tell_bytes(a, number_asked(a, 0), READ_SMALL_BYTES + 1);
	assert_non_null(alone_answered(a, 1));
	/* That is more than half of the room, with its excess for smaller results. */
	a->replica->o.result_bytes = 900;
	tell_bytes(a, number_asked(a, 1), READ_SMALL_BYTES + 1);
	assert_null(alone_answered(a, 2));
	alone_free(a);
}

/* How large their results are is known when they come. */
static void few_lists_at_a_time_are_asked_of_the_leader(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	a->replica->o.result_bytes = 1000;
	for (uint64_t id = 1; id <= 40; id++)
		alone_list(a, id, LEVEL_LEADER);
	assert_int_equal(alone_sent(a, PEER_ASK), 16);
	alone_read(a, 41, LEVEL_LEADER, "key");
	alone_pass(a, 0);
	assert_int_equal(alone_sent(a, PEER_ASK), 17);
	tell(a, number_asked(a, 0));
	assert_non_null(alone_answered(a, 1));
	assert_int_equal(alone_sent(a, PEER_ASK), 18);
	for (size_t i = 1; i < 41; i++)
		tell(a, number_asked(a, i));
	assert_int_equal(answered(a, 1, 41), 41);
	assert_int_equal(alone_sent(a, PEER_ASK), 41);
	alone_free(a);
}

/* It waits for 5 seconds, and for 10 of overtime. */
static void list_patiently(struct alone *a, uint64_t id, enum read_level level)
{
	struct ipc_request q = { .id = id,
		.kind = REQUEST_READ,
		.level = (uint8_t)level,
		.time_ms = 5000,
		.spare_ms = 10000,
		.patient = true };
	struct buf txn = { 0 };

	alone_put_txn(&txn, &(struct kv_step){ .kind = STEP_RANGE });
	q.operation = buf_bytes(&txn);
	replica_request(a->replica, ALONE_CLIENT, &q, a->now);
	alone_pass(a, 0);
	buf_free(&txn);
}

static void lists_take_overtime_behind_others_and_it_has_an_end(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->replica->o.lane_bytes = 1;
	a->state_waits = true;
	for (uint64_t id = 1; id <= 40; id++)
		list_patiently(a, id, LEVEL_STALE);
	for (uint64_t id = 1; id <= 12; id++) {
		pass_seconds(a, 1);
		while (alone_answered(a, id) == NULL)
			alone_state_turn(a);
		assert_int_equal(alone_answered(a, id)->error, ERR_OK);
	}
	pass_seconds(a, 4);
	assert_int_equal(answered(a, 1, 40), 40);
	a->state_waits = false;
	alone_free(a);
}

static void a_list_takes_overtime_while_it_waits_for_room(void **state)
{
	struct alone *a = begin();

	(void)state;
	a->unsent = 1000;
	list_patiently(a, 1, LEVEL_LINEARIZABLE);
	pass_seconds(a, 12);
	assert_null(alone_answered(a, 1));
	a->unsent = 0;
	alone_pass(a, 1);
	assert_int_equal(alone_answered(a, 1)->error, ERR_OK);
	alone_free(a);
}

static void a_list_takes_no_overtime_behind_a_read_that_hangs(void **state)
{
	struct alone *a = begin();

	(void)state;
	pass_seconds(a, 1);
	a->state_waits = true;
	list_patiently(a, 1, LEVEL_STALE);
	list_patiently(a, 2, LEVEL_STALE);
	pass_seconds(a, 1); /* the second is on the lane too, for its trial */
	list_patiently(a, 3, LEVEL_STALE);
	pass_seconds(a, 6);
	assert_non_null(alone_answered(a, 3));
	assert_int_equal(alone_answered(a, 3)->error, ERR_BUSY);
	a->state_waits = false;
	alone_free(a);
}

static void pass_under_leader(struct alone *a, int64_t ms)
{
	for (; ms > 0; ms -= 100) {
		alone_pass(a, 100);
		alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = 2, .term = 2 });
	}
}

/* The leader answers one list each tenth of a second. */
static void lists_that_the_leader_answers_take_overtime_too(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	for (uint64_t id = 1; id <= 90; id++)
		list_patiently(a, id, LEVEL_LEADER);
	for (uint64_t id = 1; id <= 90; id++) {
		alone_clear(a);
		pass_under_leader(a, 100);
		assert_non_null(pending_first(a->replica->pendings, STAGE_ASKED));
		tell(a, pending_first(a->replica->pendings, STAGE_ASKED)->number);
		assert_int_equal(alone_answered(a, id)->error, ERR_OK);
	}
	alone_free(a);
}

static void lists_take_no_overtime_for_a_leader_that_answers_none(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	for (uint64_t id = 1; id <= 90; id++)
		list_patiently(a, id, LEVEL_LEADER);
	for (int i = 0; i < 55; i++) {
		alone_clear(a);
		pass_under_leader(a, 100);
	}
	assert_int_equal(answered(a, 1, 90), 90);
	alone_free(a);
}

/* It would be behind the same answers again. */
static void what_the_leader_is_at_is_not_asked_again_while_answers_come(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);
	struct raft_message m = { .type = RAFT_HEARTBEAT, .from = 2, .term = 2 };

	(void)state;
	for (uint64_t id = 1; id <= 10; id++)
		alone_list(a, id, LEVEL_LEADER);
	for (size_t i = 0; i < 8; i++) {
		alone_pass(a, 100);
		alone_raft(a, &m);
		tell(a, number_asked(a, i));
	}
	assert_int_equal(alone_sent(a, PEER_ASK), 10);
	/* Until none comes. */
	for (size_t i = 0; i < 12; i++) {
		alone_pass(a, 100);
		alone_raft(a, &m);
	}
	assert_in_range(alone_sent(a, PEER_ASK), 12, 14);
	alone_free(a);
}

static bool is_big(struct bytes txn)
{
	struct pending p = { .data = blob_new(txn) };

	reads_classify(&p);
	blob_unref(p.data);
	return p.big;
}

static void what_gets_one_record_is_small(void **state)
{
	struct buf steps = { 0 }, txn = { 0 };

	(void)state;
	kv_get_step(&steps, bytes_text("key"));
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	assert_false(is_big(buf_bytes(&txn)));
	kv_get_step(&steps, bytes_text("key"));
	buf_clear(&txn);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	assert_true(is_big(buf_bytes(&txn)));
	buf_clear(&steps);
	buf_clear(&txn);
	kv_range_step(&steps, bytes_text("key"), bytes_text(""), 1, true);
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	assert_true(is_big(buf_bytes(&txn)));
	buf_free(&steps);
	buf_free(&txn);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(large_results_wait_for_their_readers_and_small_ones_do_not),
		cmocka_unit_test(the_less_room_is_left_the_smaller_a_result_must_be),
		cmocka_unit_test(a_large_result_of_the_leader_is_asked_again_when_there_is_room),
		cmocka_unit_test(a_list_that_waits_in_vain_is_answered_in_time),
		cmocka_unit_test(overtime_outlasts_a_busy_state_lane_and_has_an_end),
		cmocka_unit_test(a_read_that_has_paused_takes_overtime),
		cmocka_unit_test(a_node_that_is_cut_off_takes_no_overtime),
		cmocka_unit_test(readers_of_one_worker_do_not_hold_up_another),
		cmocka_unit_test(the_lane_makes_no_more_than_the_loop_has_room_for),
		cmocka_unit_test(slow_reads_with_small_results_let_writes_in_between),
		cmocka_unit_test(gets_that_the_lane_has_no_room_for_are_done_next),
		cmocka_unit_test(a_get_waits_for_one_turn_of_lists_at_most),
		cmocka_unit_test(lists_whose_client_goes_are_forgotten),
		cmocka_unit_test(workers_share_the_room_for_results_of_the_leader),
		cmocka_unit_test(few_lists_at_a_time_are_asked_of_the_leader),
		cmocka_unit_test(what_the_leader_is_at_is_not_asked_again_while_answers_come),
		cmocka_unit_test(lists_take_overtime_behind_others_and_it_has_an_end),
		cmocka_unit_test(a_list_takes_overtime_while_it_waits_for_room),
		cmocka_unit_test(a_list_takes_no_overtime_behind_a_read_that_hangs),
		cmocka_unit_test(lists_that_the_leader_answers_take_overtime_too),
		cmocka_unit_test(lists_take_no_overtime_for_a_leader_that_answers_none),
		cmocka_unit_test(what_gets_one_record_is_small),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("reads", tests, NULL, NULL);
}
