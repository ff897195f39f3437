/* When a follower of a higher priority asks for the leadership, through a replica whose neighbours are played. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define STEP_MS 100
#define DELAY_MS ((int64_t)ALONE_PRIORITY_DELAY_MS)
#define NEVER (-1)

/* How the leader n2 answers the questions for a read index. */
enum answering { CURRENT, AHEAD, SILENT };

static void introduce(struct alone *a, uint64_t other, unsigned priority)
{
	a->priority_said = (uint8_t)(priority + 1);
	alone_hello(a, other, replica_view(a->replica).cluster, true);
	alone_hello(a, other, replica_view(a->replica).cluster, false);
}

static void follow_second(struct alone *a)
{
	alone_raft(
	    a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = 2, .term = alone_view(a).term + 1 });
	alone_replicate(a, 2, &(struct kv_step){ .kind = STEP_PUT, .key = bytes_text("k") });
}

static struct alone *with_priority(struct alone *a, unsigned priority)
{
	a->priority = priority;
	alone_kill(a);
	alone_form(a);
	for (uint64_t other = 2; other <= 3; other++)
		alone_hello(a, other, replica_view(a->replica).cluster, false);
	follow_second(a);
	return a;
}

/* Returns after how many delays n1 asks, rounded down. */
static int64_t delays_until_claim(struct alone *a, enum answering how, int64_t delays_most)
{
	for (int64_t ms = STEP_MS; ms < (delays_most + 1) * DELAY_MS; ms += STEP_MS) {
		const struct raft_view v = alone_view(a);
		struct raft_message answer = { .type = RAFT_READ_ANSWER, .from = 2, .term = v.term };
		struct raft_message question;

		if (alone_sent_raft(a, RAFT_READ, &question) > 0 && how != SILENT) {
			answer.read_answer.start = question.read.start;
			answer.read_answer.number = question.read.number;
			answer.read_answer.index = v.commit + (how == AHEAD);
			alone_raft(a, &answer);
		}
		alone_clear(a);
		alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = 2, .term = v.term });
		alone_pass(a, STEP_MS);
		if (alone_sent(a, PEER_TRANSFER) > 0)
			return ms / DELAY_MS;
	}
	return NEVER;
}

static void lead_for(struct alone *a, int64_t ms)
{
	alone_elect(a);
	for (; ms > 0; ms -= STEP_MS) {
		alone_clear(a);
		alone_accept_all(a);
		alone_pass(a, STEP_MS);
	}
	assert_int_equal(alone_view(a).role, RAFT_LEADER);
}

/* The played neighbours have the default. */
static void only_a_priority_above_that_of_the_leader_asks(void **state)
{
	(void)state;
	for (unsigned priority = 0; priority <= 2; priority++) {
		struct alone *a = with_priority(alone_new(LIST), priority);

		assert_int_equal(delays_until_claim(a, CURRENT, 3), priority == 2 ? 1 : NEVER);
		introduce(a, 2, 0);
		introduce(a, 3, 0);
		assert_int_equal(delays_until_claim(a, CURRENT, 3) == NEVER, priority == 0);
		alone_free(a);
	}
}

static void the_pause_doubles_after_each_vain_claim_up_to_its_limit(void **state)
{
	static const int64_t pauses[] = { 1, 2, 4, 8, 16, 32, 60, 60, 60 };
	struct alone *a = with_priority(alone_new(LIST), 2);

	(void)state;
	for (size_t i = 0; i < countof(pauses); i++)
		assert_int_equal(delays_until_claim(a, CURRENT, 99), pauses[i]);
	alone_free(a);
}

static void a_lost_leadership_doubles_it_and_a_long_one_resets_it(void **state)
{
	struct alone *a = with_priority(alone_new(LIST), 2);

	(void)state;
	for (int64_t pause = 1; pause <= 4; pause *= 2) {
		assert_int_equal(delays_until_claim(a, CURRENT, 99), pause);
		lead_for(a, pause < 4 ? DELAY_MS : 60 * DELAY_MS);
		follow_second(a);
	}
	assert_int_equal(delays_until_claim(a, CURRENT, 99), 1);
	alone_free(a);
}

static void a_transfer_on_request_is_no_failure(void **state)
{
	const struct ipc_request q = {
		.id = 1, .kind = REQUEST_TRANSFER, .time_ms = 2000, .operation = bytes_text("n2")
	};
	struct alone *a = with_priority(alone_new(LIST), 2);

	(void)state;
	lead_for(a, DELAY_MS);
	replica_request(a->replica, 1, &q, a->now);
	alone_pass(a, 0);
	follow_second(a);
	assert_int_equal(delays_until_claim(a, CURRENT, 99), 1);
	alone_free(a);
}

/* Its texts are borrowed from the frame. */
static struct peer_transfer last_claim(const struct alone *a)
{
	struct peer_transfer m = { 0 };

	for (size_t i = 0; i < a->frame_count; i++) {
		struct reader r = reader_of(blob_bytes(a->frames[i].bytes));

		if (wire_get_u8(&r) == PEER_TRANSFER)
			assert_true(peer_transfer_get(&r, &m));
	}
	return m;
}

static void a_refused_claim_does_not_double_it(void **state)
{
	struct alone *a = with_priority(alone_new(LIST), 2);

	(void)state;
	replica_on_unreachable(a->replica, 3, a->now);
	for (int claims = 0; claims < 3; claims++) {
		struct buf refusal = { 0 };
		struct peer_transfer m;

		assert_int_equal(delays_until_claim(a, CURRENT, 99), 1);
		m = last_claim(a);
		assert_int_equal(m.unreached.size, sizeof(uint64_t));
		wire_put_u8(&refusal, PEER_REFUSE);
		peer_refuse_put(&refusal, &(struct peer_refuse){ m.term, m.number, ERR_CONFLICT });
		alone_receive(a, 2, &refusal);
	}
	alone_free(a);
}

static void claim_without_third(struct alone *a)
{
	struct buf unreached = { 0 };
	struct buf frame = { 0 };

	wire_put_u64(&unreached, 3);
	wire_put_u8(&frame, PEER_TRANSFER);
	peer_transfer_put(&frame, &(struct peer_transfer){ .term = alone_view(a).term,
				      .number = 1,
				      .id = bytes_text("n2"),
				      .unreached = buf_bytes(&unreached) });
	alone_clear(a);
	alone_receive(a, 2, &frame);
	buf_free(&unreached);
}

static void a_leader_refuses_while_it_hears_a_voter_that_the_claimant_does_not_reach(void **state)
{
	struct alone *a = alone_leader_of(LIST);

	(void)state;
	claim_without_third(a);
	assert_int_equal(alone_sent(a, PEER_REFUSE), 1);
	assert_false(raft_is_handing_over(replica_raft(a->replica)));
	for (int steps = 0; steps < 6; steps++) {
		alone_accept(a, 2);
		alone_pass(a, STEP_MS);
	}
	claim_without_third(a);
	assert_true(raft_is_handing_over(replica_raft(a->replica)));
	alone_free(a);
}

static void make_third_a_learner(struct alone *a)
{
	const struct raft_config *c = raft_config(replica_raft(a->replica));
	struct buf data = { 0 };
	struct raft_member m;

	raft_config_begin(&data, c->level);
	for (size_t i = 0; i < c->count; i++) {
		assert_true(raft_config_find(c, c->members[i], &m));
		m.roles = m.incarnation == 3 ? RAFT_LEARNER : RAFT_VOTER;
		raft_config_put(&data, c->level, &m);
	}
	alone_append_one(a, 2, ENTRY_CONFIG, blob_new(buf_bytes(&data)));
	buf_free(&data);
}

static void a_learner_is_not_cut_off_either(void **state)
{
	struct alone *a = with_priority(alone_new(LIST), 2);
	struct reader unreached;

	(void)state;
	make_third_a_learner(a);
	assert_int_equal(delays_until_claim(a, CURRENT, 99), 1);
	assert_int_equal(last_claim(a).unreached.size, 0);
	replica_on_unreachable(a->replica, 3, a->now);
	assert_int_equal(delays_until_claim(a, CURRENT, 99), 2);
	unreached = reader_of(last_claim(a).unreached);
	assert_int_equal(wire_get_u64(&unreached), 3);
	assert_true(reader_done(&unreached));

	alone_hello(a, 3, replica_view(a->replica).cluster, true);
	lead_for(a, STEP_MS);
	claim_without_third(a);
	assert_int_equal(alone_sent(a, PEER_REFUSE), 1);
	assert_false(raft_is_handing_over(replica_raft(a->replica)));
	alone_free(a);
}

static void a_better_voter_gets_a_head_start_and_no_veto(void **state)
{
	struct alone *a = with_priority(alone_new(LIST), 2);

	(void)state;
	introduce(a, 3, 9);
	assert_int_equal(delays_until_claim(a, CURRENT, 99), 2);
	alone_free(a);
}

static void it_must_keep_up_throughout_the_pause(void **state)
{
	(void)state;
	for (enum answering how = AHEAD; how <= SILENT; how++) {
		struct alone *a = with_priority(alone_new(LIST), 2);

		assert_int_equal(delays_until_claim(a, how, 3), NEVER);
		assert_int_equal(delays_until_claim(a, CURRENT, 3), 1);
		alone_free(a);
	}
}

static void it_does_not_ask_without_a_majority_in_reach(void **state)
{
	struct alone *a = with_priority(alone_new(LIST), 2);

	(void)state;
	replica_on_unreachable(a->replica, 2, a->now);
	replica_on_unreachable(a->replica, 3, a->now);
	assert_int_equal(delays_until_claim(a, CURRENT, 3), NEVER);
	alone_free(a);
}

static void it_does_not_ask_with_a_full_disk(void **state)
{
	struct alone *a = with_priority(alone_new_on(LIST, UINT64_C(1) << 30), 2);

	(void)state;
	fake_disk_set_free(a->disk, 0);
	assert_int_equal(delays_until_claim(a, CURRENT, 3), NEVER);
	alone_free(a);
}

static void it_does_not_ask_while_it_stops(void **state)
{
	struct alone *a = with_priority(alone_new(LIST), 2);

	(void)state;
	replica_renounce(a->replica);
	assert_int_equal(delays_until_claim(a, CURRENT, 3), NEVER);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_priority_above_that_of_the_leader_asks),
		cmocka_unit_test(the_pause_doubles_after_each_vain_claim_up_to_its_limit),
		cmocka_unit_test(a_lost_leadership_doubles_it_and_a_long_one_resets_it),
		cmocka_unit_test(a_transfer_on_request_is_no_failure),
		cmocka_unit_test(a_refused_claim_does_not_double_it),
		cmocka_unit_test(a_leader_refuses_while_it_hears_a_voter_that_the_claimant_does_not_reach),
		cmocka_unit_test(a_learner_is_not_cut_off_either),
		cmocka_unit_test(a_better_voter_gets_a_head_start_and_no_veto),
		cmocka_unit_test(it_must_keep_up_throughout_the_pause),
		cmocka_unit_test(it_does_not_ask_without_a_majority_in_reach),
		cmocka_unit_test(it_does_not_ask_with_a_full_disk),
		cmocka_unit_test(it_does_not_ask_while_it_stops),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
