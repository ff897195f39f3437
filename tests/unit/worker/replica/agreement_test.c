/*
 * States are compared: what a replica says of its own, what it makes of what others say of theirs, and how it serves when its
 * own must not be used.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "common/report/status.h"
#include "tests/common/agreement_case.h"
#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "tests/common/replica_alone.h"
#include "common/report/status.h"
#include "worker/replica/base/context.h"
#include "worker/replica/agreement.h"
#include "worker/replica/state/scan.h"

/* One that had a write and reads under way is told that its state at 4 is not what it should be. */
static struct alone *quarantined(void)
{
	struct alone *a = follower_at(EVERY);
	struct peer_hash mine = last_hash(a, 2);

	alone_clear(a);
	hear_agreed(a, 2, right_at(mine, 1));
	return a;
}

/* The states have been compared at the first entry of the term. */
static struct alone *compared_follower_at(uint64_t index)
{
	struct alone *a = follower_at(2);

	assert_int_equal(last_hash(a, 2).index, 2);
	hear_agreed(a, 2, right_at(last_hash(a, 2), 0));
	alone_clear(a);
	apply(a, index - 2);
	return a;
}

static void point_is_said_to_the_leader_until_it_is_settled(void **state)
{
	struct alone *a = compared_follower_at(EVERY - 1);
	struct peer_hash first;

	(void)state;
	assert_int_equal(alone_sent(a, PEER_HASH), 0);
	apply(a, 1);
	assert_int_equal(count_to(a, PEER_HASH, 2), 1);
	first = last_hash(a, 2);
	assert_int_equal(first.index, EVERY);
	assert_true(first.high != 0 || first.low != 0);
	alone_clear(a);
	alone_pass(a, ELECTION_MS - 1);
	assert_int_equal(alone_sent(a, PEER_HASH), 0);
	alone_append(a, 2, TERM, alone_view(a).last, 0); /* the leader is heard */
	alone_pass(a, 1);
	assert_int_equal(count_to(a, PEER_HASH, 2), 1);
	hear_agreed(a, 2, right_at(first, 0));
	alone_clear(a);
	for (int i = 0; i < 5; i++) {
		alone_append(a, 2, TERM, alone_view(a).last, 0);
		alone_pass(a, ELECTION_MS);
	}
	assert_int_equal(alone_sent(a, PEER_HASH), 0);
	assert_int_equal(status_of(a).agreed, EVERY);
	assert_false(status_of(a).quarantined);
	alone_free(a);
}

/* The leader commits a write of somebody's. */
static void apply_write(struct alone *a, const char *key)
{
	struct buf steps = { 0 }, txn = { 0 }, command = { 0 };

	kv_put_step(&steps, bytes_text(key), bytes_text("value"), (struct bytes){ NULL, 0 });
	kv_txn_put(&txn, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	kv_command_put(&command, &(struct kv_command){ .txn = buf_bytes(&txn) });
	alone_append_one(a, 2, ENTRY_WRITE, blob_new(buf_bytes(&command)));
	buf_free(&steps);
	buf_free(&txn);
	buf_free(&command);
}

/* A turn of the lane goes by several points: each is as of its own index. The second time they are applied in one turn. */
static void points_are_as_of_their_index(void **state)
{
	struct alone *a = new_follower();
	struct peer_hash first[3];
	size_t said = 0;

	(void)state;
	for (char key[] = "a"; said < 3; key[0]++) {
		apply_write(a, key);
		if (alone_view(a).last.index % EVERY == 0)
			first[said++] = last_hash(a, 2);
	}
	assert_true(first[0].low != first[1].low && first[1].low != first[2].low);
	mem_tables_crash(a->tables, mem_table_volatile(mem_tables_in_force(a->tables)));
	alone_kill(a);
	assert_true(replica_view(a->replica).applied < EVERY);
	for (uint64_t other = 2; other <= 3; other++)
		alone_hello(a, other, replica_view(a->replica).cluster, true);
	alone_clear(a);
	apply(a, 0);
	assert_int_equal(count_to(a, PEER_HASH, 2), 3);
	for (said = 0; said < 3; said++) {
		assert_int_equal(last_hash(a, 2).index, first[2 - said].index);
		assert_int_equal(last_hash(a, 2).low, first[2 - said].low);
		blob_unref(a->frames[--a->frame_count].bytes);
	}
	alone_free(a);
}

static void leader_may_ask_for_a_point_at_any_index(void **state)
{
	struct alone *a = follower_at(EVERY);

	(void)state;
	hear_agreed(a, 2, right_at(last_hash(a, 2), 0));
	alone_clear(a);
	alone_append_one(a, 2, ENTRY_NOOP, blob_new((struct bytes){ NULL, 0 }));
	assert_int_equal(alone_sent(a, PEER_HASH), 0);
	alone_append_one(a, 2, ENTRY_NOOP, blob_new(bytes_text("point")));
	assert_int_equal(last_hash(a, 2).index, EVERY + 2);
	alone_free(a);
}

static void point_is_said_again_to_another_leader(void **state)
{
	struct alone *a = follower_at(EVERY);
	struct raft_message m = { .type = RAFT_HEARTBEAT, .from = 3, .term = TERM + 1 };

	(void)state;
	hear_agreed(a, 2, right_at(last_hash(a, 2), 0));
	alone_clear(a);
	alone_raft(a, &m);
	assert_int_equal(count_to(a, PEER_HASH, 3), 2); /* and the first entry of the term */
	assert_int_equal(last_hash(a, 3).index, EVERY);
	alone_free(a);
}

static void point_is_said_again_when_the_leader_is_back(void **state)
{
	struct alone *a = compared_follower_at(EVERY);

	(void)state;
	alone_clear(a);
	replica_on_unreachable(a->replica, 2, a->now);
	alone_pass(a, 1);
	assert_int_equal(alone_sent(a, PEER_HASH), 0);
	alone_hello(a, 2, replica_view(a->replica).cluster, true);
	assert_int_equal(count_to(a, PEER_HASH, 2), 1);
	alone_free(a);
}

static void only_its_leader_tells_it_what_is_right(void **state)
{
	struct alone *a = follower_at(EVERY);
	struct peer_agreed m = right_at(last_hash(a, 2), 1);

	(void)state;
	hear_agreed(a, 3, m);
	m.term = TERM - 1;
	hear_agreed(a, 2, m);
	m.term = TERM + 1;
	hear_agreed(a, 2, m);
	assert_false(status_of(a).quarantined);
	assert_false(raft_is_quarantined(replica_raft(a->replica)));
	m.term = TERM;
	hear_agreed(a, 2, m);
	assert_true(status_of(a).quarantined);
	assert_true(raft_is_quarantined(replica_raft(a->replica)));
	alone_free(a);
}

/* It lags, and is told before it gets there. Entries without changes leave the state as it was. */
static void what_is_known_to_be_right_is_compared_on_the_way(void **state)
{
	struct alone *a = follower_at(EVERY);
	struct peer_hash right = last_hash(a, 2);

	(void)state;
	right.index = 2 * EVERY;
	hear_agreed(a, 2, right_at(right, 0));
	right.index = 3 * EVERY;
	hear_agreed(a, 2, right_at(right, 1));
	apply(a, EVERY);
	assert_false(status_of(a).quarantined);
	apply(a, EVERY + 1);
	assert_true(status_of(a).quarantined);
	alone_free(a);
}

/* Raft goes on with the old state until the mark is durable, and nobody is answered from it. */
static void mark_comes_before_the_freeze(void **state)
{
	struct alone *a = follower_at(EVERY);
	struct peer_agreed m = right_at(last_hash(a, 2), 1);

	(void)state;
	a->state_waits = true;
	hear_agreed(a, 2, m);
	assert_false(raft_is_quarantined(replica_raft(a->replica)));
	assert_true(status_of(a).quarantined);
	alone_read(a, 1, LEVEL_STALE, "key");
	assert_int_equal(count_to(a, PEER_ASK, 2), 1);
	alone_state_turn(a);
	assert_true(raft_is_quarantined(replica_raft(a->replica)));
	alone_free(a);
}

static void quarantine_outlives_the_process(void **state)
{
	struct alone *a = quarantined();
	uint64_t applied = replica_view(a->replica).applied;

	(void)state;
	alone_kill(a);
	assert_true(raft_is_quarantined(replica_raft(a->replica)));
	assert_true(status_of(a).quarantined);
	for (uint64_t other = 2; other <= 3; other++)
		alone_hello(a, other, replica_view(a->replica).cluster, true);
	alone_clear(a);
	apply(a, 2 * EVERY);
	assert_int_equal(replica_view(a->replica).applied, applied);
	assert_int_equal(alone_sent(a, PEER_HASH), 0);
	alone_read(a, 1, LEVEL_STALE, "key");
	assert_null(alone_answered(a, 1));
	assert_int_equal(count_to(a, PEER_ASK, 2), 1);
	alone_free(a);
}

static void tell(struct alone *a, const struct peer_ask *asked, enum err e)
{
	struct peer_tell m = {
		.start = 1, .number = asked->number, .error = (uint16_t)e, .result = bytes_text("it")
	};
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_TELL);
	peer_tell_put(&frame, &m);
	alone_receive(a, 2, &frame);
}

static struct peer_ask last_ask(const struct alone *a)
{
	struct reader r = last_to(a, PEER_ASK, 2);
	struct peer_ask m;

	assert_true(peer_ask_get(&r, &m));
	return m;
}

static void quarantined_node_passes_on_what_it_is_asked(void **state)
{
	static const enum read_level levels[] = { LEVEL_STALE, LEVEL_LEADER, LEVEL_LINEARIZABLE };
	struct alone *a = quarantined();

	(void)state;
	for (uint64_t i = 0; i < 3; i++) {
		alone_read(a, i, levels[i], "key");
		assert_int_equal(last_ask(a).kind, REQUEST_READ);
		assert_int_equal(last_ask(a).level, LEVEL_LINEARIZABLE);
		struct peer_ask asked = last_ask(a);
		tell(a, &asked, ERR_OK);
		expect_outcome(a, i, ERR_OK, APPLIED_NO);
		assert_true(bytes_equal(blob_bytes(alone_answered(a, i)->result), bytes_text("it")));
	}
	alone_write(a, 3, "key");
	assert_int_equal(last_ask(a).kind, REQUEST_WRITE);
	assert_int_equal(alone_sent(a, PEER_FORWARD), 0);
	alone_free(a);
}

/* Without a leader they wait for one, or for their time. */
static void quarantined_node_without_a_leader_waits(void **state)
{
	struct alone *a = quarantined();
	struct raft_message m = { .type = RAFT_HEARTBEAT, .from = 3, .term = TERM + 2 };

	(void)state;
	alone_pass(a, 3 * ELECTION_MS);
	assert_int_equal(alone_view(a).leader, 0);
	alone_clear(a);
	alone_read(a, 1, LEVEL_STALE, "key");
	alone_write(a, 2, "key");
	assert_int_equal(alone_sent(a, PEER_ASK), 0);
	alone_raft(a, &m);
	assert_int_equal(count_to(a, PEER_ASK, 3), 2);
	alone_free(a);
}

static void what_waited_for_its_own_state_does_so_no_more(void **state)
{
	struct alone *a = follower_at(EVERY);
	struct peer_agreed m = right_at(last_hash(a, 2), 1);

	(void)state;
	a->state_waits = true;
	alone_write(a, 1, "key"); /* forwarded */
	alone_read(a, 2, LEVEL_LINEARIZABLE, "key"); /* asks for an index */
	alone_read(a, 3, LEVEL_STALE, "key"); /* with the lane */
	alone_clear(a);
	hear_agreed(a, 2, m);
	expect_outcome(a, 1, ERR_LOST, APPLIED_UNKNOWN);
	assert_null(alone_answered(a, 2));
	assert_int_equal(count_to(a, PEER_ASK, 2), 1);
	a->state_waits = false;
	alone_pass(a, 0);
	assert_null(alone_answered(a, 3));
	assert_int_equal(count_to(a, PEER_ASK, 2), 2);
	alone_free(a);
}

static void be_broken(struct replica *r, struct scan_user *u, const char *why)
{
	(void)r;
	assert_non_null(strstr(why, "not trusted"));
	*u = (struct scan_user){ 0 };
}

/* Neither a backup nor an image for another node. */
static void state_is_not_handed_on_any_more(void **state)
{
	struct alone *a = follower_at(EVERY);
	struct peer_agreed m = right_at(last_hash(a, 2), 1);
	struct scan_user user = { .broken = be_broken };

	(void)state;
	assert_true(scan_begin(a->replica, &user));
	hear_agreed(a, 2, m);
	assert_null(user.broken);
	alone_free(a);
}

static void leader_tells_all_what_is_right(void **state)
{
	struct peer_hash mine;
	struct alone *a = leader_at_point(&mine);

	(void)state;
	hear_hash(a, 2, mine, 0);
	for (uint64_t other = 2; other <= 3; other++) {
		assert_int_equal(count_to(a, PEER_AGREED, other), 1);
		assert_int_equal(last_agreed(a, other).term, alone_view(a).term);
		assert_int_equal(last_agreed(a, other).index, EVERY);
		assert_int_equal(last_agreed(a, other).low, mine.low);
		assert_int_equal(last_agreed(a, other).disputed, 0);
	}
	assert_int_equal(status_of(a).agreed, EVERY);
	alone_clear(a);
	/* Whoever says something else, or has not heard it, is told again. */
	hear_hash(a, 3, mine, 1);
	assert_int_equal(count_to(a, PEER_AGREED, 3), 1);
	assert_int_equal(count_to(a, PEER_AGREED, 2), 0);
	assert_int_equal(last_agreed(a, 3).low, mine.low);
	alone_free(a);
}

/* 2 went wrong, and 3 has its state by an image: that is no majority against this node. */
static void copy_does_not_outvote_the_leader(void **state)
{
	struct peer_hash mine, copy;
	struct alone *a = leader_at_point(&mine);

	(void)state;
	copy = mine;
	copy.copy = 1;
	hear_hash(a, 2, mine, 1);
	hear_hash(a, 3, copy, 1);
	assert_int_equal(alone_sent(a, PEER_AGREED), 0);
	assert_false(status_of(a).quarantined);
	for (int64_t ms = 0; ms <= PATIENCE_MS; ms += 100) {
		alone_accept_all(a);
		alone_clear(a);
		alone_pass(a, 100);
	}
	assert_false(status_of(a).quarantined);
	assert_int_equal(status_of(a).disputed, EVERY);
	alone_free(a);
}

static void strangers_count_nothing(void **state)
{
	struct peer_hash mine;
	struct alone *a = leader_at_point(&mine);

	(void)state;
	hear_hash(a, 9, mine, 0);
	assert_int_equal(alone_sent(a, PEER_AGREED), 0);
	assert_int_equal(status_of(a).agreed, 0);
	alone_free(a);
}

/* It hands over, and then does as any other. */
static void leader_with_the_wrong_state_hands_over(void **state)
{
	struct peer_hash mine;
	struct alone *a = leader_at_point(&mine);
	struct raft_message told = { 0 };

	(void)state;
	hear_hash(a, 2, mine, 1);
	assert_int_equal(alone_sent(a, PEER_AGREED), 0);
	assert_false(status_of(a).quarantined);
	hear_hash(a, 3, mine, 1);
	assert_true(status_of(a).quarantined);
	assert_true(raft_is_quarantined(replica_raft(a->replica)));
	assert_int_equal(last_agreed(a, 2).low, mine.low + 1);
	assert_int_equal(alone_sent_raft(a, RAFT_TIMEOUT_NOW, &told), 1);
	alone_read(a, 1, LEVEL_STALE, "key");
	alone_read(a, 2, LEVEL_LEADER, "key");
	alone_write(a, 3, "key");
	for (uint64_t id = 1; id <= 3; id++)
		assert_null(alone_answered(a, id));
	alone_free(a);
}

static void later_leader_judges_anew(void **state)
{
	struct peer_hash mine;
	struct alone *a = leader_at_point(&mine);
	struct raft_message m = { .type = RAFT_HEARTBEAT, .from = 3 };

	(void)state;
	hear_hash(a, 2, mine, 1);
	m.term = alone_view(a).term + 1;
	alone_raft(a, &m);
	alone_elect(a);
	alone_accept_all(a);
	hear_hash(a, 3, mine, 1); /* 2 has said nothing in this term */
	assert_false(status_of(a).quarantined);
	hear_hash(a, 2, mine, 0);
	assert_int_equal(status_of(a).agreed, EVERY);
	assert_false(status_of(a).quarantined);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(point_is_said_to_the_leader_until_it_is_settled),
		cmocka_unit_test(points_are_as_of_their_index),
		cmocka_unit_test(leader_may_ask_for_a_point_at_any_index),
		cmocka_unit_test(point_is_said_again_to_another_leader),
		cmocka_unit_test(point_is_said_again_when_the_leader_is_back),
		cmocka_unit_test(only_its_leader_tells_it_what_is_right),
		cmocka_unit_test(what_is_known_to_be_right_is_compared_on_the_way),
		cmocka_unit_test(mark_comes_before_the_freeze),
		cmocka_unit_test(quarantine_outlives_the_process),
		cmocka_unit_test(quarantined_node_passes_on_what_it_is_asked),
		cmocka_unit_test(quarantined_node_without_a_leader_waits),
		cmocka_unit_test(what_waited_for_its_own_state_does_so_no_more),
		cmocka_unit_test(state_is_not_handed_on_any_more),
		cmocka_unit_test(leader_tells_all_what_is_right),
		cmocka_unit_test(copy_does_not_outvote_the_leader),
		cmocka_unit_test(strangers_count_nothing),
		cmocka_unit_test(leader_with_the_wrong_state_hands_over),
		cmocka_unit_test(later_leader_judges_anew),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
