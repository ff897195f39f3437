/* A node whose committed log its leader contradicts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"
#define STRANGER 9
#define FIRST ((struct raft_pos){ 1, 1 })

/* It follows n2 in term 2, and has committed the entries 1.1, 2.2 and 2.3. */
static struct alone *follower(void)
{
	struct alone *a = alone_follower_of(LIST, 2);

	alone_append(a, 2, 2, FIRST, 2);
	alone_clear(a);
	return a;
}

static void assert_stopped(struct alone *a)
{
	for (uint64_t id = 10; id < 12; id++) {
		assert_non_null(strstr(alone_problem(a), "writes that the cluster has lost"));
		alone_clear(a);
		alone_append(a, 3, 4, alone_view(a).last, 1);
		alone_read(a, id, LEVEL_LINEARIZABLE, "k");
		alone_pass(a, 3000);
		assert_int_equal(alone_answered(a, id)->error, ERR_FOREIGN);
		assert_int_equal(alone_sent(a, PEER_RAFT), 0);
		assert_int_equal(alone_view(a).last.index, 3);
		assert_int_equal(alone_view(a).leader, 0);
		alone_kill(a);
	}
	alone_free(a);
}

static void other_entries_stop_it_for_good(void **state)
{
	struct alone *a = follower();

	(void)state;
	alone_append(a, 3, 3, FIRST, 1);
	assert_stopped(a);
}

static void a_read_index_among_its_entries_of_an_earlier_term_stops_it(void **state)
{
	struct alone *a = follower();
	struct raft_message asked;

	(void)state;
	alone_raft(a, &(struct raft_message){ .type = RAFT_HEARTBEAT, .from = 3, .term = 3 });
	alone_read(a, 1, LEVEL_LINEARIZABLE, "k");
	assert_true(alone_sent_raft(a, RAFT_READ, &asked) > 0);
	alone_raft(a, &(struct raft_message){ .type = RAFT_READ_ANSWER,
			  .from = 3,
			  .term = 3,
			  .read_answer = { asked.read.start, asked.read.number, 2 } });
	assert_int_equal(alone_answered(a, 1)->error, ERR_FOREIGN);
	assert_stopped(a);
}

static void only_a_present_leader_of_its_cluster_stops_it(void **state)
{
	struct alone *a = follower();

	(void)state;
	alone_hello_as(a, STRANGER, "n9", "n9:1", replica_cluster(a->replica), false);
	alone_append(a, STRANGER, 3, FIRST, 1);
	alone_append(a, 3, 1, FIRST, 1);
	alone_append(a, 3, 2, (struct raft_pos){ 1, 2 }, 1);
	alone_append(a, 3, 3, (struct raft_pos){ 2, 1 }, 1);
	assert_string_equal(alone_problem(a), "");
	alone_free(a);
}

static void a_leader_shows_its_end_to_a_member_that_claims_more(void **state)
{
	struct alone *a = alone_new(LIST);
	struct raft_message m;

	(void)state;
	alone_form(a);
	alone_elect(a);
	alone_raft(a, &(struct raft_message){ .type = RAFT_APPEND_ANSWER,
			  .from = 3,
			  .term = alone_view(a).term,
			  .append_answer = { .accepted = 1, .index = 100 } });
	alone_clear(a);
	alone_raft(a,
	    &(struct raft_message){ .type = RAFT_HEARTBEAT_ANSWER, .from = 3, .term = alone_view(a).term });
	assert_int_equal(alone_sent_raft(a, RAFT_APPEND, &m), 1);
	assert_int_equal(m.append.prev_term, alone_view(a).term);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(other_entries_stop_it_for_good),
		cmocka_unit_test(a_read_index_among_its_entries_of_an_earlier_term_stops_it),
		cmocka_unit_test(only_a_present_leader_of_its_cluster_stops_it),
		cmocka_unit_test(a_leader_shows_its_end_to_a_member_that_claims_more),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests(tests, NULL, NULL);
}
