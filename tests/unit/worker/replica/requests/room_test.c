/* Which writes a leader admits beside the room of its members, what it sends to a full one, and what a full one does. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/base/space.h"
#include "worker/replica/requests/attempt.h"
#include "worker/replica/requests/writes/charges.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define KIB ((uint64_t)1024)
#define MIB (1024 * KIB)

static const struct kv_step deletion = { .kind = STEP_DELETE, .key = { (const uint8_t *)"k", 1 } };

/* --- sums --- */

static void charges_are_never_too_low_and_at_most_a_step_too_high(void **state)
{
	static struct charges c;
	const uint64_t last = 10 * CHARGE_MARKS + 500;

	(void)state;
	charges_init(&c, 100);
	for (uint64_t index = 1; index <= last; index++)
		charges_add(&c, (struct raft_pos){ 1, index }, 10);
	for (uint64_t behind = 0; behind < 10 * (uint64_t)(CHARGE_MARKS - 1); behind++)
		assert_in_range(charges_after(&c, last - behind), 10 * behind, 10 * behind + 99);
	assert_int_equal(charges_after(&c, last), 0);
	/* A new leader replaces the last 50 entries by a large one and a small one. */
	charges_add(&c, (struct raft_pos){ 2, last - 49 }, 5000);
	charges_add(&c, (struct raft_pos){ 2, last - 48 }, 10);
	assert_in_range(charges_after(&c, last - 50), 5010, 5010 + 599);
	assert_int_equal(charges_after(&c, last - 49), 10);
}

static void a_full_disk_has_room_only_to_free(void **state)
{
	struct space_marks m = space_marks(64 * MIB);
	struct space_room at_mark =
	    space_room(&m, RAFT_SPACE_ENOUGH, (struct ballast_space){ m.full, m.ballast });
	struct space_room filled = space_room(&m, RAFT_SPACE_SHORT, (struct ballast_space){ 0, m.ballast });

	(void)state;
	assert_int_equal(at_mark.to_add, 32 * MIB);
	assert_int_equal(at_mark.to_free, 224 * MIB);
	assert_int_equal(filled.to_add, 0);
	assert_int_equal(filled.to_free, 32 * MIB);
	assert_int_equal(space_room(&m, RAFT_SPACE_NONE, (struct ballast_space){ 0, m.ballast }).to_free, 0);
	assert_int_equal(space_for_delete(&m, at_mark), 64 * MIB);
	assert_int_equal(space_for_delete(&m, filled), 24 * MIB);
	assert_int_equal(space_for_delete(&m, (struct space_room){ 532 * MIB, 0 }), 500 * MIB);
}

/* --- the leader --- */

static void a_stamp_gives_the_bytes_of_a_new_encoding(void **state)
{
	(void)state;
	for (unsigned i = 0; i < 64; i++) {
		struct kv_command c = { .flags = i % 16,
			.origin_number = 7,
			.room = 9,
			.token = bytes_of("token", i / 16 % 2 * 5),
			.txn = bytes_text("steps") };
		struct blob *command = attempt_encode(&c), *shared = i < 32 ? NULL : blob_ref(command),
			    *stamped, *want;
		bool is_final = (c.flags & ~KV_GENERATION) == (KV_ALLOWANCE | KV_WALL_TIME);

		c.flags |= KV_ALLOWANCE | KV_WALL_TIME;
		c.room = 8;
		c.allowance = 1000;
		c.wall_ms = 2000;
		stamped = attempt_stamp(command, &c);
		want = attempt_encode(&c);
		assert_true(bytes_equal(blob_bytes(stamped), blob_bytes(want)));
		assert_int_equal(stamped == command, is_final && shared == NULL);
		blob_unref(command);
		blob_unref(shared);
		blob_unref(stamped);
		blob_unref(want);
	}
}

static struct alone *new_member(void)
{
	struct alone *a = alone_new_on(LIST, 100 * MIB);

	a->level_most = a->level_said = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_form(a);
	return a;
}

static struct alone *new_leader(void)
{
	struct alone *a = new_member();

	alone_elect(a);
	alone_accept_all(a);
	alone_clear(a);
	return a;
}

static uint64_t last_of(const struct alone *a)
{
	return alone_view(a).last.index;
}

static void report(struct alone *a, uint64_t from, struct peer_room m)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_ROOM);
	peer_room_put(&frame, &m);
	alone_receive(a, from, &frame);
}

static void say_full(struct alone *a, uint64_t from)
{
	struct raft_message m = { .type = RAFT_HEARTBEAT_ANSWER, .from = from, .term = alone_view(a).term };

	m.heartbeat_answer.space = RAFT_SPACE_SHORT;
	alone_raft(a, &m);
}

static void forward_step(struct alone *a, uint64_t from, uint64_t number, const struct kv_step *step)
{
	struct buf txn = { 0 };

	alone_put_txn(&txn, step);
	alone_forward_as(a, from, 1, &(struct peer_forward){ .term = alone_view(a).term, .number = number },
	    buf_bytes(&txn));
	buf_free(&txn);
}

/* Has n1 sent its last entry to this node? */
static bool has_sent_last(const struct alone *a, uint64_t to)
{
	struct raft_peer_view peer;

	return raft_peer_view(replica_raft(a->replica), to, &peer) && peer.next > last_of(a);
}

static void a_write_needs_the_room_of_a_majority(void **state)
{
	struct alone *a = new_leader();
	uint64_t last = last_of(a);

	(void)state;
	report(a, 2, (struct peer_room){ last, 100 * KIB, MIB, 0 });
	alone_write_bytes(a, 1, "k", 200 * KIB);
	assert_int_equal(last_of(a), ++last);
	report(a, 3, (struct peer_room){ last, 100 * KIB, MIB, 0 });
	alone_write_bytes(a, 2, "k", 200 * KIB);
	assert_int_equal(last_of(a), last);
	assert_int_equal(alone_answered(a, 2)->error, ERR_FULL);
	assert_int_equal(alone_answered(a, 2)->applied, APPLIED_NO);
	alone_free(a);
}

static void a_silent_member_lends_no_room(void **state)
{
	struct alone *a = new_leader();

	(void)state;
	report(a, 2, (struct peer_room){ last_of(a), 100 * KIB, MIB, 0 });
	report(a, 3, (struct peer_room){ last_of(a), 100 * MIB, 100 * MIB, 0 });
	for (int i = 0; i < 20; i++) {
		alone_pass(a, 100);
		alone_accept(a, 2);
	}
	alone_write_bytes(a, 1, "k", 200 * KIB);
	assert_int_equal(alone_answered(a, 1)->error, ERR_FULL);
	alone_free(a);
}

static void a_write_waits_until_those_under_way_are_measured(void **state)
{
	struct alone *a = new_leader();
	uint64_t last = last_of(a);

	(void)state;
	for (uint64_t from = 2; from <= 3; from++)
		report(a, from, (struct peer_room){ last, 600 * KIB, MIB, 0 });
	for (uint64_t id = 1; id <= 3; id++)
		alone_write_bytes(a, id, "k", 200 * KIB);
	alone_accept_all(a);
	assert_int_equal(last_of(a), ++last);
	assert_null(alone_answered(a, 2));
	report(a, 2, (struct peer_room){ last, 600 * KIB, MIB, 0 });
	assert_int_equal(last_of(a), ++last);
	for (uint64_t from = 2; from <= 3; from++)
		report(a, from, (struct peer_room){ last, 300 * KIB, MIB, 0 });
	assert_int_equal(last_of(a), last);
	assert_int_equal(alone_answered(a, 3)->error, ERR_FULL);
	alone_free(a);
}

/* n2 takes the entries. n3 misses them all, and has reported this room. */
static struct alone *new_leader_ahead_of_3(uint64_t room)
{
	struct alone *a = new_member();

	a->log_budget = 1;
	alone_kill(a);
	alone_elect(a);
	report(a, 3, (struct peer_room){ 1, room, room, 0 });
	for (uint64_t id = 100; id < 120; id++) {
		report(a, 2, (struct peer_room){ last_of(a), 100 * MIB, 100 * MIB, 0 });
		alone_write_bytes(a, id, "k", 100 * KIB);
		alone_accept(a, 2);
		alone_pass(a, 10);
		alone_clear(a);
	}
	return a;
}

/* After this message of n3, a write must neither wait for its next measurement, nor count on its room. */
static void expect_full_after(struct alone *a, struct raft_message m)
{
	m.from = 3;
	m.term = alone_view(a).term;
	alone_raft(a, &m);
	report(a, 2, (struct peer_room){ last_of(a), 0, MIB, 0 });
	alone_write(a, 1, "k");
	assert_non_null(alone_answered(a, 1));
	assert_int_equal(alone_answered(a, 1)->error, ERR_FULL);
	alone_free(a);
}

/* Too little for what n3 has missed, and plenty. */
static const uint64_t rooms_of_3[] = { 600 * KIB, 100 * MIB };

static void a_member_that_the_log_does_not_reach_lends_no_room(void **state)
{
	(void)state;
	for (size_t i = 0; i < 2; i++) {
		struct alone *a = new_leader_ahead_of_3(rooms_of_3[i]);
		struct raft_message m = { .type = RAFT_APPEND_ANSWER };
		struct raft_peer_view peer;

		assert_true(raft_peer_view(replica_raft(a->replica), 3, &peer));
		assert_true(alone_view(a).first > 2);
		m.append_answer =
		    (struct raft_append_answer){ .index = peer.next - 1, .hint_index = 1, .hint_term = 1 };
		expect_full_after(a, m);
	}
}

static void a_quarantined_member_lends_no_room(void **state)
{
	struct raft_message m = { .type = RAFT_HEARTBEAT_ANSWER };

	(void)state;
	m.heartbeat_answer = (struct raft_heartbeat_answer){ .round = 1, .quarantined = 1 };
	for (size_t i = 0; i < 2; i++)
		expect_full_after(new_leader_ahead_of_3(rooms_of_3[i]), m);
}

static void full_members_get_deletes_and_no_puts(void **state)
{
	struct alone *a = new_leader();
	uint64_t last = last_of(a);

	(void)state;
	for (uint64_t from = 2; from <= 3; from++) {
		say_full(a, from);
		report(a, from, (struct peer_room){ last, 0, MIB, 0 });
	}
	alone_write(a, 1, "k");
	assert_int_equal(alone_answered(a, 1)->error, ERR_FULL);
	forward_step(a, 2, 1, &deletion);
	assert_int_equal(last_of(a), last + 1);
	assert_true(has_sent_last(a, 2) && has_sent_last(a, 3));
	alone_free(a);
}

static void delete_once(struct alone *a, uint64_t id)
{
	struct ipc_request q = { .id = id, .kind = REQUEST_WRITE, .token = bytes_of(&id, sizeof(id)) };
	struct buf txn = { 0 };

	alone_put_txn(&txn, &deletion);
	q.operation = buf_bytes(&txn);
	replica_request(a->replica, ALONE_CLIENT, &q, a->now);
	alone_pass(a, 0);
	alone_accept_all(a);
	alone_clear(a);
	buf_free(&txn);
}

static void pass_beside_full_members(struct alone *a, int64_t ms)
{
	alone_pass(a, ms);
	alone_accept_all(a);
	for (uint64_t from = 2; from <= 3; from++)
		report(a, from, (struct peer_room){ last_of(a), 0, 10 * MIB, 0 });
	alone_clear(a);
}

static void expired_answers_are_swept_while_no_write_fits(void **state)
{
	struct alone *a = new_leader();
	int64_t ms = 0;

	(void)state;
	for (uint64_t id = 1; id <= 100; id++)
		delete_once(a, id);
	assert_int_equal(a->replica->meta.tokens, 100);
	for (; a->replica->meta.tokens > 0; ms += 100) {
		assert_true(ms < KV_TOKEN_LIFE_MS + 20000);
		pass_beside_full_members(a, 100);
	}
	assert_true(ms >= KV_TOKEN_LIFE_MS && last_of(a) < 300);
	alone_free(a);
}

static void one_full_member_is_fed_until_an_entry_adds_something(void **state)
{
	struct alone *a = new_leader();

	(void)state;
	say_full(a, 3);
	report(a, 3, (struct peer_room){ last_of(a), 0, MIB, 0 });
	forward_step(a, 2, 1, &deletion);
	assert_true(has_sent_last(a, 3));
	alone_write(a, 1, "k");
	forward_step(a, 2, 2, &deletion);
	assert_false(has_sent_last(a, 3));
	/* It has far more values than the leader, but they must also fit. */
	report(a, 3, (struct peer_room){ last_of(a) - 3, 0, KIB, 10 * MIB });
	assert_false(has_sent_last(a, 3));
	report(a, 3, (struct peer_room){ last_of(a) - 3, 0, MIB, 10 * MIB });
	assert_true(has_sent_last(a, 3));
	alone_free(a);
}

static void the_charges_of_replaced_entries_end(void **state)
{
	struct alone *a = new_leader();
	struct raft_pos kept = alone_view(a).last;

	(void)state;
	/* Their origin is another node, so this one does not repeat them. */
	for (uint64_t number = 1; number <= 100; number++) {
		forward_step(a, 2, number, &deletion);
		alone_clear(a);
	}
	alone_append(a, 2, kept.term + 1, kept, 1);
	alone_elect(a);
	alone_accept_all(a);
	kept = alone_view(a).last;
	for (uint64_t from = 2; from <= 3; from++)
		report(a, from, (struct peer_room){ kept.index, MIB, MIB, 0 });
	alone_write_bytes(a, 1, "k", 200 * KIB);
	assert_true(last_of(a) > kept.index);
	alone_free(a);
}

static void a_member_that_has_become_full_gets_its_own_write(void **state)
{
	struct alone *a = new_leader();

	(void)state;
	say_full(a, 3);
	forward_step(a, 3, 1, &(struct kv_step){ .kind = STEP_PUT, .key = bytes_text("k") });
	assert_true(has_sent_last(a, 3));
	alone_write(a, 1, "k");
	assert_false(has_sent_last(a, 3));
	alone_free(a);
}

/* --- a follower --- */

static struct alone *new_follower(void)
{
	struct alone *a = new_member();

	alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = 2, .term = 2 });
	alone_clear(a);
	return a;
}

/* Time passes under the leader n2. */
static void follow_for(struct alone *a, int64_t ms)
{
	for (; ms > 0; ms -= 100) {
		alone_pass(a, 100);
		alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = 2, .term = 2 });
	}
}

static void replicate_with(struct alone *a, uint64_t allowance)
{
	struct kv_command c = { .flags = KV_ALLOWANCE, .allowance = allowance, .origin_incarnation = 2 };
	struct buf txn = { 0 };

	alone_put_txn(&txn, &deletion);
	c.txn = buf_bytes(&txn);
	alone_append_one(a, 2, ENTRY_WRITE, attempt_encode(&c));
	buf_free(&txn);
}

static void tell_index(struct alone *a, uint64_t index)
{
	struct raft_message m;

	assert_true(alone_sent_raft(a, RAFT_READ, &m) > 0);
	alone_raft(a, &(struct raft_message){ .type = RAFT_READ_ANSWER,
			  .from = 2,
			  .term = 2,
			  .read_answer = { m.read.start, m.read.number, index } });
}

static bool passes_stale_read_on(struct alone *a, uint64_t id)
{
	alone_clear(a);
	alone_read(a, id, LEVEL_STALE, "k");
	assert_int_equal(alone_answered(a, id) == NULL, alone_sent(a, PEER_ASK));
	return alone_answered(a, id) == NULL;
}

static void a_new_member_answers_only_when_it_has_caught_up_once(void **state)
{
	struct alone *a = new_follower();
	struct raft_message m = { .type = RAFT_APPEND, .from = 2, .term = 2, .append = { 1, 1, 3 } };

	(void)state;
	assert_true(passes_stale_read_on(a, 1));
	alone_raft(a, &m);
	alone_replicate(a, 2, &deletion);
	assert_true(passes_stale_read_on(a, 2));
	alone_replicate(a, 2, &deletion);
	assert_false(passes_stale_read_on(a, 3));
	alone_free(a);
}

static void a_full_follower_answers_until_it_misses_an_entry(void **state)
{
	struct alone *a = new_follower();

	(void)state;
	alone_replicate(a, 2, &deletion);
	fake_disk_set_free(a->disk, 0);
	follow_for(a, 1200);
	assert_true(alone_sent(a, PEER_ROOM) > 0);
	tell_index(a, last_of(a));
	assert_false(passes_stale_read_on(a, 1));
	follow_for(a, 200);
	tell_index(a, last_of(a) + 1);
	assert_true(passes_stale_read_on(a, 2));
	fake_disk_set_free(a->disk, 100 * MIB);
	follow_for(a, 200);
	assert_true(passes_stale_read_on(a, 3));
	alone_replicate(a, 2, &deletion);
	assert_false(passes_stale_read_on(a, 4));
	alone_free(a);
}

static void a_follower_pauses_rather_than_use_what_a_start_needs(void **state)
{
	struct alone *a = new_follower();
	struct raft_message answer;

	(void)state;
	fake_disk_set_free(a->disk, 20 * MIB);
	follow_for(a, 1200);
	/* Each of them fits, once the one before has been measured. */
	for (int i = 0; i < 3; i++)
		replicate_with(a, 20 * MIB);
	follow_for(a, 300);
	assert_int_equal(replica_view(a->replica).applied, last_of(a));
	replicate_with(a, 25 * MIB);
	alone_replicate(a, 2, &deletion);
	follow_for(a, 300);
	assert_int_equal(replica_view(a->replica).applied, last_of(a) - 2);
	assert_true(alone_sent_raft(a, RAFT_HEARTBEAT_ANSWER, &answer) > 0);
	assert_int_equal(answer.heartbeat_answer.space, RAFT_SPACE_SHORT);
	fake_disk_set_free(a->disk, 30 * MIB);
	follow_for(a, 300);
	assert_int_equal(replica_view(a->replica).applied, last_of(a));
	alone_sent_raft(a, RAFT_HEARTBEAT_ANSWER, &answer);
	assert_int_equal(answer.heartbeat_answer.space, RAFT_SPACE_ENOUGH);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(charges_are_never_too_low_and_at_most_a_step_too_high),
		cmocka_unit_test(a_full_disk_has_room_only_to_free),
		cmocka_unit_test(a_stamp_gives_the_bytes_of_a_new_encoding),
		cmocka_unit_test(a_write_needs_the_room_of_a_majority),
		cmocka_unit_test(a_silent_member_lends_no_room),
		cmocka_unit_test(a_write_waits_until_those_under_way_are_measured),
		cmocka_unit_test(a_member_that_the_log_does_not_reach_lends_no_room),
		cmocka_unit_test(a_quarantined_member_lends_no_room),
		cmocka_unit_test(full_members_get_deletes_and_no_puts),
		cmocka_unit_test(expired_answers_are_swept_while_no_write_fits),
		cmocka_unit_test(the_charges_of_replaced_entries_end),
		cmocka_unit_test(one_full_member_is_fed_until_an_entry_adds_something),
		cmocka_unit_test(a_member_that_has_become_full_gets_its_own_write),
		cmocka_unit_test(a_new_member_answers_only_when_it_has_caught_up_once),
		cmocka_unit_test(a_full_follower_answers_until_it_misses_an_entry),
		cmocka_unit_test(a_follower_pauses_rather_than_use_what_a_start_needs),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("room", tests, NULL, NULL);
}
