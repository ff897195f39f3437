/* No majority of the voters has the same state: how a dispute begins, what it outlasts, and how it ends. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/agreement_case.h"
#include "tests/common/mem_table.h"
#include "tests/common/mem_tables.h"
#include "worker/replica/base/context.h"

static void follow_n3(struct alone *a)
{
	alone_clear(a);
	alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = 3, .term = TERM + 1 });
}

static void restart(struct alone *a)
{
	mem_tables_crash(a->tables, mem_table_volatile(mem_tables_in_force(a->tables)));
	alone_kill(a);
	for (uint64_t other = 2; other <= 3; other++)
		alone_hello(a, other, replica_view(a->replica).cluster, true);
	alone_clear(a);
}

static struct alone *follower_in_dispute(void)
{
	struct alone *a = follower_at(EVERY);

	hear_agreed(a, 2, (struct peer_agreed){ .term = TERM, .disputed = EVERY });
	assert_int_equal(status_of(a).disputed, EVERY);
	return a;
}

static void dispute_is_told_by_the_leader_and_outlasts_it(void **state)
{
	struct alone *a = follower_in_dispute();

	(void)state;
	alone_write(a, 1, "key");
	expect_outcome(a, 1, ERR_DISPUTED, APPLIED_NO);
	alone_read(a, 2, LEVEL_LINEARIZABLE, "key");
	expect_outcome(a, 2, ERR_DISPUTED, APPLIED_NO);
	alone_read(a, 3, LEVEL_STALE, "key");
	expect_outcome(a, 3, ERR_OK, APPLIED_NO);
	follow_n3(a);
	assert_int_equal(count_to(a, PEER_DISPUTED, 3), 1);
	/* The new leader has not heard of it yet. */
	hear_agreed(a, 3, (struct peer_agreed){ .term = TERM + 1 });
	alone_write(a, 4, "key");
	expect_outcome(a, 4, ERR_DISPUTED, APPLIED_NO);
	alone_free(a);
}

static void dispute_outlives_the_process_and_so_does_its_end(void **state)
{
	struct alone *a = follower_in_dispute();
	struct peer_hash mine = last_hash(a, 2);

	(void)state;
	restart(a);
	assert_int_equal(status_of(a).disputed, EVERY);
	alone_read(a, 1, LEVEL_LINEARIZABLE, "key");
	expect_outcome(a, 1, ERR_DISPUTED, APPLIED_NO);
	apply(a, EVERY);
	assert_true(count_to(a, PEER_DISPUTED, 2) > 0);
	mine.index = 2 * EVERY;
	hear_agreed(a, 2, right_at(mine, 0));
	assert_int_equal(status_of(a).disputed, 0);
	restart(a);
	assert_int_equal(status_of(a).disputed, 0);
	alone_free(a);
}

/* It may be the one that was wrong. */
static void dispute_ends_only_when_its_own_state_was_compared(void **state)
{
	struct alone *a = follower_in_dispute();
	struct peer_hash mine = last_hash(a, 2);

	(void)state;
	mine.index = 2 * EVERY;
	hear_agreed(a, 2, right_at(mine, 1));
	assert_int_equal(status_of(a).disputed, EVERY);
	apply(a, EVERY);
	assert_true(status_of(a).quarantined);
	/* From now on the leader's state answers. */
	assert_int_equal(status_of(a).disputed, 0);
	alone_free(a);
}

static void agreement_before_a_dispute_does_not_end_it(void **state)
{
	struct alone *a = follower_at(EVERY);
	struct peer_hash early = last_hash(a, 2);

	(void)state;
	apply(a, EVERY);
	hear_agreed(a, 2, (struct peer_agreed){ .term = TERM, .disputed = 2 * EVERY });
	hear_agreed(a, 2, right_at(early, 0));
	assert_int_equal(status_of(a).disputed, 2 * EVERY);
	alone_free(a);
}

static void read_under_way_is_refused_when_a_dispute_comes(void **state)
{
	struct alone *a = follower_at(EVERY);
	struct raft_message index = { .type = RAFT_READ_ANSWER, .from = 2, .term = TERM };

	(void)state;
	alone_read(a, 1, LEVEL_LINEARIZABLE, "key");
	index.read_answer = (struct raft_read_answer){ a->replica->identity.start, alone_asked(a), EVERY };
	hear_agreed(a, 2, (struct peer_agreed){ .term = TERM, .disputed = EVERY });
	alone_raft(a, &index);
	alone_pass(a, 0);
	expect_outcome(a, 1, ERR_DISPUTED, APPLIED_NO);
	alone_free(a);
}

static void voters_without_a_majority_stop_writes(void **state)
{
	struct peer_hash mine;
	struct alone *a = leader_at_point(&mine);

	(void)state;
	hear_hash(a, 2, mine, 1);
	hear_hash(a, 3, mine, 2);
	assert_int_equal(status_of(a).disputed, EVERY);
	assert_false(status_of(a).quarantined);
	for (uint64_t other = 2; other <= 3; other++)
		assert_int_equal(last_agreed(a, other).disputed, EVERY);
	alone_write(a, 1, "key");
	expect_outcome(a, 1, ERR_DISPUTED, APPLIED_NO);
	alone_read(a, 2, LEVEL_LINEARIZABLE, "key");
	expect_outcome(a, 2, ERR_DISPUTED, APPLIED_NO);
	alone_read(a, 3, LEVEL_LEADER, "key");
	expect_outcome(a, 3, ERR_DISPUTED, APPLIED_NO);
	alone_read(a, 4, LEVEL_STALE, "key");
	expect_outcome(a, 4, ERR_OK, APPLIED_NO);
	/* Who comes again hears it again. */
	alone_clear(a);
	hear_hash(a, 2, mine, 1);
	assert_int_equal(last_agreed(a, 2).disputed, EVERY);
	/* It was a mistake of the other: it says so. */
	hear_hash(a, 2, mine, 0);
	assert_int_equal(status_of(a).disputed, 0);
	assert_int_equal(last_agreed(a, 3).disputed, 0);
	alone_write(a, 5, "key");
	alone_accept(a, 2);
	expect_outcome(a, 5, ERR_OK, APPLIED_NO);
	alone_free(a);
}

static void forwarded_write_is_refused_in_a_dispute(void **state)
{
	struct peer_hash mine;
	struct alone *a = leader_at_point(&mine);
	struct peer_refuse refused;
	uint64_t last;
	struct reader r;

	(void)state;
	hear_hash(a, 2, mine, 1);
	hear_hash(a, 3, mine, 2);
	last = alone_view(a).last.index;
	alone_forward(a, 2, 1, alone_view(a).term, 5);
	r = last_to(a, PEER_REFUSE, 2);
	assert_true(peer_refuse_get(&r, &refused));
	assert_int_equal(refused.error, ERR_DISPUTED);
	assert_int_equal(alone_view(a).last.index, last);
	alone_free(a);
}

/* The third is down: it might say who of the two is right, but for how long is one to wait? */
static void voters_that_differ_wait_for_the_others_for_a_while(void **state)
{
	struct peer_hash mine;
	struct alone *a = leader_at_point(&mine);

	(void)state;
	hear_hash(a, 2, mine, 1);
	assert_int_equal(status_of(a).disputed, 0);
	for (int64_t ms = 0; ms < PATIENCE_MS; ms += 100) {
		assert_int_equal(status_of(a).disputed, 0);
		alone_accept_all(a); /* a majority is heard */
		alone_clear(a);
		alone_pass(a, 100);
	}
	assert_int_equal(status_of(a).disputed, EVERY);
	assert_true(replica_deadline(a->replica).ns > a->now.ns);
	alone_write(a, 1, "key");
	expect_outcome(a, 1, ERR_DISPUTED, APPLIED_NO);
	hear_hash(a, 3, mine, 0);
	assert_int_equal(status_of(a).disputed, 0);
	assert_int_equal(status_of(a).agreed, EVERY);
	alone_free(a);
}

/* The third was started anew since then and does not know any more what it had there; no write takes them to the next
 * point. But all of them come to rest at one index. */
static void what_they_hold_at_rest_settles_a_dispute(void **state)
{
	struct peer_hash mine, rest;
	struct alone *a = leader_at_point(&mine);

	(void)state;
	alone_write(a, 1, "behind the point");
	alone_accept_all(a);
	hear_hash(a, 2, mine, 1);
	for (int64_t ms = 0; ms < PATIENCE_MS; ms += 100) {
		alone_accept_all(a);
		alone_pass(a, 100);
	}
	assert_int_equal(status_of(a).disputed, EVERY);
	rest = (struct peer_hash){ a->replica->meta.applied_index, a->replica->meta.hash.high,
		a->replica->meta.hash.low, 0 };
	assert_true(rest.index > EVERY);
	hear_hash(a, 2, rest, 1);
	assert_int_equal(status_of(a).disputed, EVERY);
	/* The third may not have heard of it. */
	alone_clear(a);
	for (int64_t ms = 0; ms <= ELECTION_MS; ms += 100) {
		alone_accept_all(a);
		alone_pass(a, 100);
	}
	assert_int_equal(last_agreed(a, 3).disputed, EVERY);
	hear_hash(a, 3, rest, 0);
	assert_int_equal(status_of(a).disputed, 0);
	assert_int_equal(last_agreed(a, 2).index, rest.index);
	assert_int_equal(last_agreed(a, 2).low, rest.low);
	assert_false(status_of(a).quarantined);
	alone_free(a);
}

static void follower_started_anew_says_what_it_holds_in_a_dispute(void **state)
{
	struct alone *a = follower_at(EVERY + 1);
	struct peer_hash at_point = last_hash(a, 2);

	(void)state;
	alone_kill(a);
	for (uint64_t other = 2; other <= 3; other++)
		alone_hello(a, other, replica_view(a->replica).cluster, true);
	apply(a, 0);
	alone_clear(a);
	alone_pass(a, 0);
	assert_int_equal(alone_sent(a, PEER_HASH), 0);
	hear_agreed(a, 2, (struct peer_agreed){ .term = TERM, .disputed = EVERY });
	assert_int_equal(count_to(a, PEER_HASH, 2), 1);
	assert_int_equal(last_hash(a, 2).index, EVERY + 1);
	assert_int_equal(last_hash(a, 2).low, at_point.low); /* it was an entry that does nothing */
	alone_free(a);
}

static void hear_disputed(struct alone *a, uint64_t from, uint64_t index)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_DISPUTED);
	peer_disputed_put(&frame, &(struct peer_disputed){ index });
	alone_receive(a, from, &frame);
	alone_pass(a, 0);
}

static void leader_learns_of_a_dispute_from_a_member_and_warns_readers(void **state)
{
	struct peer_hash mine;
	struct alone *a = leader_at_point(&mine);

	(void)state;
	hear_disputed(a, 9, EVERY);
	hear_disputed(a, 2, alone_view(a).last.index + 1);
	assert_int_equal(status_of(a).disputed, 0);
	hear_disputed(a, 2, EVERY);
	assert_int_equal(status_of(a).disputed, EVERY);
	assert_int_equal(last_agreed(a, 3).disputed, EVERY);
	alone_clear(a);
	alone_raft(a, &(struct raft_message){ .type = RAFT_READ, .from = 3, .term = alone_view(a).term });
	assert_int_equal(a->frames[0].bytes->data[0], PEER_AGREED);
	assert_int_equal(last_agreed(a, 3).disputed, EVERY);
	alone_free(a);
}

/* It was down when the others ended the dispute. That stops nobody else. */
static void member_with_an_old_dispute_gets_another_comparison(void **state)
{
	struct peer_hash mine;
	struct alone *a = leader_at_point(&mine);
	uint64_t last = alone_view(a).last.index;

	(void)state;
	hear_hash(a, 2, mine, 0);
	hear_disputed(a, 3, EVERY);
	assert_int_equal(status_of(a).disputed, 0);
	assert_int_equal(alone_view(a).last.index, last + 1);
	alone_free(a);
}

static struct alone *leader_whose_dispute_the_others_have_ended(void)
{
	struct alone *a = follower_in_dispute();
	struct peer_hash others = last_hash(a, 2);

	restart(a);
	alone_elect(a);
	assert_int_equal(last_agreed(a, 3).disputed, EVERY);
	alone_accept_all(a);
	/* The others agree at an index at which this run has noted nothing. */
	others.index = alone_view(a).last.index + 1;
	hear_hash(a, 2, others, 0);
	hear_hash(a, 3, others, 0);
	assert_int_equal(last_agreed(a, 3).disputed, 0);
	assert_int_equal(status_of(a).disputed, EVERY);
	return a;
}

static void leader_that_had_a_dispute_announces_it_until_its_own_state_was_compared(void **state)
{
	struct alone *a = leader_whose_dispute_the_others_have_ended();

	(void)state;
	for (int64_t ms = 0; ms <= ELECTION_MS; ms += 100) {
		alone_pass(a, 100);
		alone_accept_all(a);
	}
	assert_int_equal(status_of(a).disputed, 0);
	alone_free(a);
}

/* The receiver would serve from it, because the dispute is over for that node. */
static void such_a_leader_sends_no_image_until_then(void **state)
{
	struct alone *a = leader_whose_dispute_the_others_have_ended();
	struct raft_message needs_one = {
		.type = RAFT_HEARTBEAT_ANSWER, .from = 3, .term = alone_view(a).term
	};

	(void)state;
	alone_pass(a, 100);
	needs_one.heartbeat_answer = (struct raft_heartbeat_answer){ .round = 1, .quarantined = 1 };
	alone_raft(a, &needs_one);
	alone_pass(a, 100);
	assert_int_equal(status_of(a).disputed, EVERY);
	assert_int_equal(alone_sent(a, PEER_IMAGE), 0);
	for (int64_t ms = 0; ms <= ELECTION_MS; ms += 100) {
		alone_accept(a, 2);
		alone_raft(a, &needs_one);
		alone_pass(a, 100);
	}
	assert_int_equal(status_of(a).disputed, 0);
	assert_true(alone_sent(a, PEER_IMAGE) > 0);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(dispute_is_told_by_the_leader_and_outlasts_it),
		cmocka_unit_test(dispute_outlives_the_process_and_so_does_its_end),
		cmocka_unit_test(dispute_ends_only_when_its_own_state_was_compared),
		cmocka_unit_test(agreement_before_a_dispute_does_not_end_it),
		cmocka_unit_test(read_under_way_is_refused_when_a_dispute_comes),
		cmocka_unit_test(voters_without_a_majority_stop_writes),
		cmocka_unit_test(forwarded_write_is_refused_in_a_dispute),
		cmocka_unit_test(voters_that_differ_wait_for_the_others_for_a_while),
		cmocka_unit_test(what_they_hold_at_rest_settles_a_dispute),
		cmocka_unit_test(follower_started_anew_says_what_it_holds_in_a_dispute),
		cmocka_unit_test(leader_learns_of_a_dispute_from_a_member_and_warns_readers),
		cmocka_unit_test(member_with_an_old_dispute_gets_another_comparison),
		cmocka_unit_test(leader_that_had_a_dispute_announces_it_until_its_own_state_was_compared),
		cmocka_unit_test(such_a_leader_sends_no_image_until_then),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
