/* Which answers a read barrier takes, and when it asks again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"
#include "worker/replica/base/read_barrier.h"

#define LIST "n1=n1:1, n2=n2:1, n3=n3:1"

static bool answer(struct read_barrier *b, uint64_t number, uint64_t index)
{
	return read_barrier_take(b, &(struct raft_read_done){ number, index });
}

/* The number of the last question, as the leader gets it. */
static uint64_t sent(struct alone *a)
{
	alone_pass(a, 1);
	return alone_asked(a);
}

static void only_the_first_answer_since_the_question_counts(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);
	struct read_barrier b = { 0 };
	uint64_t first, second;

	(void)state;
	assert_false(answer(&b, 1, 7));
	assert_true(read_barrier_ask(a->replica, &b));
	first = sent(a);
	assert_true(read_barrier_ask(a->replica, &b));
	second = sent(a);
	assert_false(answer(&b, first, 7));
	assert_true(answer(&b, second + 1, 8));
	assert_false(answer(&b, second + 2, 9));
	assert_int_equal(b.index, 8);
	read_barrier_clear(&b);
	assert_false(answer(&b, second + 3, 9));
	alone_free(a);
}

static void late_answer_to_a_repeated_question_counts(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);
	struct read_barrier b = { 0 };
	uint64_t first;

	(void)state;
	read_barrier_repeat(a->replica, &b);
	first = sent(a);
	read_barrier_repeat(a->replica, &b);
	assert_true(sent(a) > first);
	assert_true(answer(&b, first, 7));
	alone_free(a);
}

static void question_is_due_until_it_is_answered(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);
	struct replica *r = a->replica;
	struct read_barrier b = { 0 };

	(void)state;
	assert_int_equal(read_barrier_due(r, &b).ns, r->now.ns);
	read_barrier_ask(r, &b);
	assert_int_equal(read_barrier_due(r, &b).ns, instant_add(r->now, r->o.election).ns);
	assert_true(answer(&b, sent(a), 7));
	assert_int_equal(read_barrier_due(r, &b).ns, INSTANT_NEVER.ns);
	alone_free(a);
}

static void barrier_is_passed_when_its_index_is_applied(void **state)
{
	struct alone *a = alone_follower_of(LIST, 2);
	struct read_barrier b = { 0 };

	(void)state;
	alone_append(a, 2, 2, (struct raft_pos){ 1, 1 }, 2);
	read_barrier_ask(a->replica, &b);
	assert_false(read_barrier_is_passed(a->replica, &b));
	assert_true(answer(&b, sent(a), 4));
	assert_false(read_barrier_is_passed(a->replica, &b));
	alone_append(a, 2, 2, (struct raft_pos){ 2, 3 }, 1);
	assert_true(read_barrier_is_passed(a->replica, &b));
	/* A new question has no answer yet. */
	read_barrier_ask(a->replica, &b);
	assert_false(read_barrier_is_passed(a->replica, &b));
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_the_first_answer_since_the_question_counts),
		cmocka_unit_test(late_answer_to_a_repeated_question_counts),
		cmocka_unit_test(question_is_due_until_it_is_answered),
		cmocka_unit_test(barrier_is_passed_when_its_index_is_applied),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("read_barrier", tests, NULL, NULL);
}
