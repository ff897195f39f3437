/* A node that has lost its state, and the members with it, while the leader is lost too. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/mem_tables.h"
#include "tests/common/replica_alone.h"
#include "worker/log/wal.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define LONG_MS 5000

static void restart_beside_n2(struct alone *a)
{
	alone_kill(a);
	for (int dialed = 0; dialed <= 1; dialed++)
		alone_hello(a, 2, replica_view(a->replica).cluster, dialed);
	alone_clear(a);
}

/* Its log has no configuration any more. */
static struct alone *leader_with_cut_log(void)
{
	struct alone *a = alone_new(LIST);

	alone_form(a);
	a->log_budget = 1;
	a->image_budget = WAL_SEGMENT_LEAST;
	restart_beside_n2(a);
	alone_elect(a);
	while (alone_view(a).first <= raft_config(replica_raft(a->replica))->index + 1) {
		alone_write_bytes(a, 1, "key", 4000);
		alone_accept(a, 2);
		alone_pass(a, 1);
		alone_clear(a);
		alone_forget_answers(a);
	}
	return a;
}

static void lose_state(struct alone *a)
{
	struct tables *old = a->tables;

	a->tables = mem_tables_new();
	a->state_lost = "the test has lost it";
	restart_beside_n2(a);
	mem_tables_free(old);
	a->state_lost = NULL;
}

static struct reader last_frame(const struct alone *a, enum peer_type type)
{
	for (size_t i = a->frame_count; i > 0; i--) {
		struct bytes frame = blob_bytes(a->frames[i - 1].bytes);

		if (frame.size > 0 && frame.data[0] == (uint8_t)type)
			return reader_of(bytes_of(frame.data + 1, frame.size - 1));
	}
	fail();
	return reader_of((struct bytes){ NULL, 0 });
}

static void hear_ask(struct alone *a, struct peer_config_ask m)
{
	struct buf frame = { 0 };

	alone_clear(a);
	wire_put_u8(&frame, PEER_CONFIG_ASK);
	peer_config_ask_put(&frame, &m);
	alone_receive(a, 2, &frame);
}

static void hear_config(struct alone *a, struct peer_config_tell m)
{
	struct buf frame = { 0 };

	wire_put_u8(&frame, PEER_CONFIG_TELL);
	peer_config_tell_put(&frame, &m);
	alone_receive(a, 2, &frame);
}

static void hear_candidate(struct alone *a)
{
	alone_clear(a);
	alone_raft(
	    a, &(struct raft_message){ .type = RAFT_PREVOTE, .from = 2, .term = alone_view(a).term + 1 });
}

static bool stands(struct alone *a)
{
	struct raft_message sent;

	alone_clear(a);
	for (int timeouts = 0; timeouts < 5; timeouts++)
		alone_pass(a, LONG_MS);
	return alone_sent_raft(a, RAFT_PREVOTE, &sent) > 0;
}

static void e18_it_stands_only_when_a_candidate_has_told_it_the_members(void **state)
{
	struct alone *a = leader_with_cut_log();
	struct blob *members = blob_ref(raft_config(replica_raft(a->replica))->data);
	struct peer_config_ask asked;
	struct reader reader;

	(void)state;
	lose_state(a);
	assert_false(stands(a));
	hear_candidate(a);
	reader = last_frame(a, PEER_CONFIG_ASK);
	assert_true(peer_config_ask_get(&reader, &asked));
	assert_int_equal(asked.base, alone_view(a).first - 1);
	assert_int_equal(asked.term, raft_term_at(replica_raft(a->replica), asked.base));
	/* Another configuration may have followed that index. */
	hear_config(a, (struct peer_config_tell){ asked.base - 1, 1, blob_bytes(members) });
	assert_false(stands(a));
	hear_config(a, (struct peer_config_tell){ asked.base, 1, blob_bytes(members) });
	assert_true(stands(a));
	hear_candidate(a);
	assert_int_equal(alone_sent(a, PEER_CONFIG_ASK), 0);
	blob_unref(members);
	alone_free(a);
}

/* Its log went on without it, and may have had further configurations. */
static void members_in_a_state_that_ends_before_the_log_are_a_guess(void **state)
{
	static const uint8_t filler[4000];
	struct alone *a = alone_follower_of(LIST, 2);

	(void)state;
	alone_append(a, 2, alone_view(a).term, alone_view(a).last, 1);
	a->log_budget = 1;
	a->image_budget = WAL_SEGMENT_LEAST;
	a->state_lost = "the test distrusts it";
	restart_beside_n2(a);
	while (alone_view(a).first <= replica_view(a->replica).applied + 1) {
		alone_append_one(a, 2, ENTRY_NOOP, blob_new(bytes_of(filler, sizeof(filler))));
		alone_pass(a, 1);
		alone_clear(a);
	}
	assert_true(stands(a));
	restart_beside_n2(a);
	assert_true(replica_view(a->replica).applied > 0);
	assert_false(stands(a));
	alone_free(a);
}

static void it_tells_the_members_only_at_an_entry_that_it_has(void **state)
{
	struct alone *a = leader_with_cut_log();
	struct peer_config_tell told;
	struct reader reader;
	struct raft_pos last;

	(void)state;
	alone_write(a, 1, "not committed here");
	last = alone_view(a).last;
	hear_ask(a, (struct peer_config_ask){ last.term, last.index });
	reader = last_frame(a, PEER_CONFIG_TELL);
	assert_true(peer_config_tell_get(&reader, &told));
	assert_int_equal(told.base, last.index);
	assert_int_equal(told.index, raft_config(replica_raft(a->replica))->index);
	assert_true(bytes_equal(told.data, blob_bytes(raft_config(replica_raft(a->replica))->data)));
	hear_ask(a, (struct peer_config_ask){ last.term + 1, last.index });
	assert_int_equal(alone_sent(a, PEER_CONFIG_TELL), 0);
	hear_ask(a, (struct peer_config_ask){ last.term, last.index + 1 });
	assert_int_equal(alone_sent(a, PEER_CONFIG_TELL), 0);
	lose_state(a);
	hear_ask(a, (struct peer_config_ask){ last.term, last.index });
	assert_int_equal(alone_sent(a, PEER_CONFIG_TELL), 0);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(e18_it_stands_only_when_a_candidate_has_told_it_the_members),
		cmocka_unit_test(members_in_a_state_that_ends_before_the_log_are_a_guess),
		cmocka_unit_test(it_tells_the_members_only_at_an_entry_that_it_has),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
