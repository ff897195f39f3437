/*
 * Reads that the state lane leaves undone while the loop makes room for results. The lane's thread and the loop's meet
 * at a fixed point, so read_batch.c is compiled into this file.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/report/log.h"
#include "tests/common/replica_alone.h"

static void meet_loop(void);

/* has_lane_room() is the only place in read_batch.c that loads an atomic. */
#undef atomic_load
#define atomic_load(p) (meet_loop(), atomic_load_explicit(p, memory_order_seq_cst))
#include "worker/replica/state/read_batch.c"

#define LANE_STATE 1

static struct alone *loop; /* whose loop runs at the lane's next check but `checks` */
static int checks;

/* The loop's thread takes over what the lane had done before, while the lane is at work. */
static void meet_loop(void)
{
	if (loop != NULL && checks-- == 0)
		replica_flush(loop->replica, loop->now);
}

/* The lane does its oldest job, and the loop does not look at it yet. */
static void do_one(struct alone *a)
{
	struct alone_lane *l = &a->lanes[LANE_STATE];
	struct jobs jobs = STAILQ_HEAD_INITIALIZER(jobs);
	struct job *job = STAILQ_FIRST(&l->queued);

	assert_non_null(job);
	STAILQ_REMOVE_HEAD(&l->queued, link);
	STAILQ_INSERT_TAIL(&jobs, job, link);
	l->work.turn(l->work.arg, &jobs);
	STAILQ_REMOVE_HEAD(&jobs, link);
	l->work.done(l->work.arg, job);
}

static void a_read_left_undone_before_one_that_was_done_is_done_next(void **state)
{
	struct alone *a = alone_new("");

	(void)state;
	alone_write(a, 1000, "key");
	for (int i = 0; i < 50 && alone_answered(a, 1000) == NULL; i++)
		alone_pass(a, 100);
	alone_read(a, 1001, LEVEL_STALE, "key");
	assert_non_null(alone_answered(a, 1001));
	a->replica->o.lane_bytes = 1;
	a->replica->o.result_bytes = 1000;
	a->state_waits = true;
	alone_read(a, 1, LEVEL_STALE, "key"); /* the first job */
	a->unsent = 1250;
	alone_pass(a, 0);
	alone_read(a, 2, LEVEL_STALE, "key");
	alone_read(a, 3, LEVEL_STALE, "key");
	a->unsent = 0;
	alone_pass(a, 0); /* the second job has both */
	do_one(a);
	/* The lane has no room for 2. Before it looks again, for 3, the loop has taken the result of 1. */
	loop = a;
	checks = 1;
	do_one(a);
	loop = NULL;
	a->state_waits = false;
	alone_pass(a, 0);
	assert_non_null(alone_answered(a, 1));
	assert_non_null(alone_answered(a, 3));
	alone_pass(a, 1000);
	assert_non_null(alone_answered(a, 2));
	assert_int_equal(alone_answered(a, 2)->error, ERR_OK);
	alone_free(a);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_read_left_undone_before_one_that_was_done_is_done_next),
	};

	log_set_level(LOG_LEVEL_ERROR);
	return cmocka_run_group_tests_name("reads_race", tests, NULL, NULL);
}
