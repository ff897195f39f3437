/* The queue to the state lane: which class work has, and that the classes keep their order. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "tests/common/replica_alone.h"
#include "tests/unit/kept_log.h"
#include "worker/replica/state/queue.h"
#include "worker/replica/state/read_progress.h"
#include "worker/replica/state/state.h"

/* A single node with nothing on its state lane, which works only when the test says so. */
static struct alone *begin_at_rest(void)
{
	struct alone *a = alone_new("");

	kept_forget();
	a->write_behind = span_ms(100);
	alone_kill(a);
	alone_write(a, 1000, "first");
	alone_pass(a, 2000);
	alone_pass(a, 2000);
	assert_non_null(alone_answered(a, 1000));
	assert_int_equal(state_work_count(a->replica), 0);
	alone_forget_answers(a);
	a->state_waits = true;
	return a;
}

static void work_is_counted_in_its_class_until_it_is_taken_over(void **state)
{
	struct alone *a = begin_at_rest();

	(void)state;
	alone_write(a, 1, "key");
	assert_int_equal(state_queue_count(a->replica, STATE_APPLY), 1);
	alone_read(a, 2, LEVEL_STALE, "key");
	assert_int_equal(state_queue_count(a->replica, STATE_SMALL_READ), 1);
	alone_list(a, 3, LEVEL_STALE);
	assert_int_equal(state_queue_count(a->replica, STATE_LARGE_READ), 1);
	assert_int_equal(state_work_count(a->replica), 3);
	/* When writes pause, the state commits them. */
	alone_state_turn(a);
	alone_pass(a, 100);
	assert_true(state_queue_count(a->replica, STATE_BACKGROUND) > 0);
	a->state_waits = false;
	alone_pass(a, 0);
	assert_int_equal(state_work_count(a->replica), 0);
	alone_free(a);
}

static void results_are_taken_in_the_order_in_which_the_work_ran(void **state)
{
	struct alone *a = begin_at_rest();

	(void)state;
	alone_list(a, 1, LEVEL_STALE);
	alone_write(a, 2, "key");
	alone_read(a, 3, LEVEL_STALE, "key");
	alone_write(a, 4, "key");
	assert_int_equal(a->answer_count, 0);
	a->state_waits = false;
	alone_pass(a, 0);
	assert_int_equal(a->answer_count, 4);
	for (size_t i = 0; i < 4; i++) {
		assert_int_equal(a->answers[i].id, i + 1);
		assert_int_equal(a->answers[i].error, ERR_OK);
	}
	alone_free(a);
}

static struct buf order; /* the letters of the test's works, as they run */

struct lettered_work {
	struct work work;
	char letter[2];
};

static enum err run_lettered(struct replica *r, struct work *w)
{
	(void)r;
	buf_append_text(&order, ((struct lettered_work *)w)->letter);
	return ERR_OK;
}

static void submit_lettered(struct alone *a, enum state_class work_class, char letter)
{
	static const struct work_kind kind = { run_lettered, NULL, work_free, PART_STATE, "the test" };
	struct lettered_work *w = xcalloc(1, sizeof(*w));

	w->letter[0] = letter;
	state_queue_submit(a->replica, work_class, &kind, &w->work);
	alone_pass(a, 0);
}

static void expect_order(struct alone *a, const char *letters)
{
	a->state_waits = false;
	alone_pass(a, 0);
	assert_string_equal(buf_text(&order), letters);
	buf_free(&order);
	alone_free(a);
}

static struct alone *begin_with_slow_work(void)
{
	struct alone *a = begin_at_rest();

	submit_lettered(a, STATE_LARGE_READ, '1');
	submit_lettered(a, STATE_BACKGROUND, '2');
	submit_lettered(a, STATE_LARGE_READ, '3');
	return a;
}

static void quick_work_overtakes_slow_work_that_waits(void **state)
{
	struct alone *a = begin_with_slow_work();

	(void)state;
	submit_lettered(a, STATE_APPLY, 'a');
	submit_lettered(a, STATE_SMALL_READ, 'b');
	expect_order(a, "1ab23");
}

static enum err note_thread(struct replica *r, struct work *w)
{
	(void)r;
	buf_append_text(&order, w->job.spares_loop ? "lane " : "any ");
	return ERR_OK;
}

static void run_at_once(struct alone *a, enum state_class work_class)
{
	static const struct work_kind kind = { note_thread, NULL, work_free, PART_STATE, "the test" };

	state_queue_submit(a->replica, work_class, &kind, xcalloc(1, sizeof(struct work)));
	alone_pass(a, 0);
}

static void a_large_read_that_follows_another_at_once_spares_the_loop(void **state)
{
	struct alone *a = begin_at_rest();

	(void)state;
	a->state_waits = false;
	run_at_once(a, STATE_SMALL_READ);
	run_at_once(a, STATE_LARGE_READ);
	run_at_once(a, STATE_LARGE_READ);
	run_at_once(a, STATE_SMALL_READ);
	alone_pass(a, 1);
	run_at_once(a, STATE_LARGE_READ);
	expect_order(a, "any any lane any any ");
}

static void slow_work_is_not_starved(void **state)
{
	struct alone *a = begin_with_slow_work();

	(void)state;
	alone_pass(a, 10);
	submit_lettered(a, STATE_APPLY, 'a');
	expect_order(a, "123a");
}

static void a_barrier_overtakes_nothing(void **state)
{
	struct alone *a = begin_with_slow_work();

	(void)state;
	submit_lettered(a, STATE_BARRIER, 'a');
	expect_order(a, "123a");
}

static void a_write_is_applied_between_the_slices_of_a_list(void **state)
{
	struct alone *a = alone_new("");
	struct blob *before;

	(void)state;
	a->level_most = FEATURE_LEVEL_MOST;
	alone_kill(a);
	alone_write(a, 1, "a");
	for (int i = 0; i < 30; i++)
		alone_pass(a, 100);
	alone_write(a, 2, "b");
	alone_write(a, 3, "c");
	alone_list(a, 4, LEVEL_STALE);
	before = alone_answered(a, 4)->result;
	a->replica->o.slice_work = 1;
	a->state_waits = true;
	alone_list(a, 5, LEVEL_STALE);
	alone_write(a, 6, "c");
	alone_state_turn(a);
	alone_state_turn(a);
	assert_true(alone_answered(a, 6) != NULL && alone_answered(a, 5) == NULL);
	a->state_waits = false;
	alone_pass(a, 0);
	assert_true(bytes_equal(blob_bytes(alone_answered(a, 5)->result), blob_bytes(before)));
	assert_int_equal(a->replica->paused_read_bytes, 0);
	alone_free(a);
}

static enum err list_one_slice(struct alone *a, struct read_progress **progress)
{
	struct buf txn = { 0 }, result = { 0 };
	enum err e;

	alone_put_txn(&txn, &(struct kv_step){ .kind = STEP_RANGE });
	e = read_progress_step(a->replica, progress, (struct kv_caller){ 0 }, buf_bytes(&txn),
	    &(struct kv_slice){ .work_most = 1 }, &result);
	buf_free(&txn);
	buf_free(&result);
	return e;
}

/* In one piece it would take as much. */
static void a_read_that_alone_has_filled_the_memory_goes_on_in_slices(void **state)
{
	struct read_progress *large = NULL, *other = NULL;
	struct alone *a = begin_at_rest();

	(void)state;
	a->state_waits = false;
	alone_write(a, 1, "a");
	alone_write(a, 2, "b");
	a->replica->o.result_bytes = 2;
	assert_int_equal(list_one_slice(a, &large), ERR_BUSY);
	assert_int_equal(list_one_slice(a, &large), ERR_BUSY);
	assert_int_equal(list_one_slice(a, &other), ERR_OK);
	read_progress_drop(&large);
	assert_int_equal(a->replica->paused_read_bytes, 0);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(work_is_counted_in_its_class_until_it_is_taken_over),
		cmocka_unit_test(results_are_taken_in_the_order_in_which_the_work_ran),
		cmocka_unit_test(quick_work_overtakes_slow_work_that_waits),
		cmocka_unit_test(a_large_read_that_follows_another_at_once_spares_the_loop),
		cmocka_unit_test(slow_work_is_not_starved),
		cmocka_unit_test(a_barrier_overtakes_nothing),
		cmocka_unit_test(a_write_is_applied_between_the_slices_of_a_list),
		cmocka_unit_test(a_read_that_alone_has_filled_the_memory_goes_on_in_slices),
	};

	return cmocka_run_group_tests_name("state_queue", tests, NULL, NULL);
}
