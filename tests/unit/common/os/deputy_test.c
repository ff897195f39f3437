/* tsan: ci */
#include <pthread.h>
#include <stdatomic.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdcountof.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "common/os/lane_thread.h"

#define JOBS 3
#define PATIENCE_S 60

/* The callbacks only take notes, because cmocka cannot assert on another thread. */
static struct world {
	struct loop *loop;
	struct lane_threads threads;
	struct lane *lane;
	struct loop_timer *timer;
	pthread_t own;
	struct job jobs[JOBS];
	/* A turn may run while the loop takes an earlier job back, so each side has its own notes. */
	size_t ran;
	bool ran_here[JOBS], turn_disorder;
	size_t submitted, over;
	bool loop_disorder;
	atomic_bool blocks, blocked;
	void (*meanwhile)(void);
} w;

static void turn(void *arg, struct jobs *jobs)
{
	struct job *job;

	(void)arg;
	for (w.blocked = true; w.blocks;)
		usleep(20000);
	STAILQ_FOREACH (job, jobs, link) {
		w.turn_disorder |= job != &w.jobs[w.ran];
		w.ran_here[w.ran++] = pthread_equal(pthread_self(), w.own);
	}
}

static const struct job *sparing_job;

static void submit_next(void)
{
	struct job *job = &w.jobs[w.submitted++];

	job->spares_loop = job == sparing_job;
	lane_submit(w.lane, job);
}

static void done(void *arg, struct job *job)
{
	(void)arg;
	w.loop_disorder |= job != &w.jobs[w.over++];
	if (w.over == JOBS)
		loop_stop(w.loop);
	else if (w.over == w.submitted)
		submit_next();
}

static void on_time(void *arg)
{
	(void)arg;
	if (w.blocked)
		w.meanwhile();
	else
		loop_timer_set(w.timer, loop_now(w.loop));
}

/* With `meanwhile`, the first job blocks until that function, which the loop calls, releases it. */
static void run(struct span brief, void (*meanwhile)(void))
{
	w = (struct world){
		.loop = loop_new(), .own = pthread_self(), .blocks = meanwhile != NULL, .meanwhile = meanwhile
	};
	alarm(PATIENCE_S);
	lane_threads_init(&w.threads, w.loop);
	w.lane =
	    w.threads.maker.make(&w.threads.maker, "brief", (struct lane_work){ turn, done, NULL }, brief);
	w.timer = loop_timer_new(w.loop, on_time, NULL);
	if (meanwhile != NULL)
		loop_timer_set(w.timer, loop_now(w.loop));
	submit_next();
	loop_run(w.loop);
	lane_free(w.lane);
	lane_threads_fini(&w.threads);
	loop_timer_free(w.timer);
	loop_free(w.loop);
	assert_false(w.turn_disorder);
	assert_false(w.loop_disorder);
}

static void brief_turns_run_on_the_loops_thread(void **state)
{
	(void)state;
	run(span_ms(PATIENCE_S * 1000), NULL);
	assert_true(w.ran_here[0] && w.ran_here[1] && w.ran_here[2]);
	run(span_ms(0), NULL);
	assert_false(w.ran_here[0] || w.ran_here[1] || w.ran_here[2]);
}

static void a_job_that_spares_the_loop_runs_on_the_lanes_thread(void **state)
{
	(void)state;
	sparing_job = &w.jobs[1];
	run(span_ms(PATIENCE_S * 1000), NULL);
	sparing_job = NULL;
	assert_true(w.ran_here[0] && !w.ran_here[1] && w.ran_here[2]);
}

static void release(void)
{
	usleep(10000);
	w.blocks = false;
}

static void the_loop_goes_on_while_a_turn_blocks_and_lends_its_thread_no_more(void **state)
{
	(void)state;
	run(span_us(100), release);
	assert_true(w.ran_here[0]);
	assert_false(w.ran_here[1] || w.ran_here[2]);
}

static void submit_and_release(void)
{
	submit_next();
	w.meanwhile = release;
	loop_timer_set(w.timer, instant_add(clock_now(), span_ms(10)));
}

static void jobs_from_the_deputy_follow_the_blocked_one(void **state)
{
	(void)state;
	run(span_ms(PATIENCE_S * 1000), submit_and_release);
	assert_int_equal(w.over, JOBS);
	assert_true(w.ran_here[0] && w.ran_here[1] && w.ran_here[2]);
}

static void free_and_stop(void)
{
	submit_next();
	w.blocks = false;
	lane_free(w.lane);
	w.lane = NULL;
	w.loop_disorder |= w.ran != 2;
	loop_stop(w.loop);
}

static void the_deputy_may_free_the_lane_and_stop_the_loop(void **state)
{
	(void)state;
	run(span_ms(PATIENCE_S * 1000), free_and_stop);
	assert_int_equal(w.over, 0);
}

static void note_turn(void *arg, struct jobs *jobs)
{
	(void)jobs;
	*(bool *)arg = pthread_equal(pthread_self(), w.own);
}

static void stop_after_two(void *arg, struct job *job)
{
	(void)arg;
	(void)job;
	if (++w.over == 2)
		loop_stop(w.loop);
}

static void a_lane_that_waits_for_the_loops_thread_needs_no_further_event(void **state)
{
	struct lane *lanes[2];

	(void)state;
	w = (struct world){ .loop = loop_new(), .own = pthread_self() };
	alarm(PATIENCE_S);
	lane_threads_init(&w.threads, w.loop);
	for (size_t i = 0; i < 2; i++) {
		const struct lane_work work = { note_turn, stop_after_two, &w.ran_here[i] };

		lanes[i] = w.threads.maker.make(&w.threads.maker, "brief", work, span_ms(PATIENCE_S * 1000));
		lane_submit(lanes[i], &w.jobs[i]);
	}
	loop_run(w.loop);
	lane_free(lanes[0]);
	lane_free(lanes[1]);
	lane_threads_fini(&w.threads);
	loop_free(w.loop);
	/* If the machine has held up the first turn, the deputy has passed the second to its lane. */
	assert_true(w.ran_here[0] || w.ran_here[1]);
	assert_int_equal(w.over, 2);
}

/* --- the deputy's timer --- */

static int timer_calls;
static bool timer_is_set, timer_is_dead;

int __real_timerfd_settime(int fd, int flags, const struct itimerspec *to, struct itimerspec *before);
int __wrap_timerfd_settime(int fd, int flags, const struct itimerspec *to, struct itimerspec *before);

int __wrap_timerfd_settime(int fd, int flags, const struct itimerspec *to, struct itimerspec *before)
{
	timer_calls++;
	timer_is_set = to->it_value.tv_nsec != 0;
	return timer_is_dead ? 0 : __real_timerfd_settime(fd, flags, to, before);
}

static void do_nothing(void *arg)
{
	(void)arg;
}

static void work_that_follows_closely_shares_the_timer(void **state)
{
	static const struct {
		int64_t us;
		bool more_follows;
		int calls;
	} covers[] = { { 0, false, 2 }, { 1, true, 1 }, { 2, true, 0 }, { DEPUTY_SOON_US, true, 0 },
		{ DEPUTY_SOON_US + 1, true, 1 }, { DEPUTY_SOON_US + 2, false, 1 },
		{ DEPUTY_SOON_US + 3, true, 1 } };
	struct loop *loop = loop_new();
	struct deputy *d = deputy_new(loop);
	const struct instant began = clock_now();

	(void)state;
	timer_is_dead = true;
	for (size_t i = 0; i < countof(covers); i++) {
		timer_calls = 0;
		deputy_cover(
		    d, do_nothing, NULL, instant_add(began, span_us(covers[i].us)), covers[i].more_follows);
		assert_int_equal(timer_calls, covers[i].calls);
		assert_int_equal(timer_is_set, covers[i].more_follows);
	}
	timer_is_dead = false;
	deputy_free(d);
	loop_free(loop);
}

static void wait_for_the_deputy(void *arg)
{
	(void)arg;
	for (w.blocked = true; w.blocks;)
		usleep(1000);
}

/* A thread can lose its processor after it has read the clock, so the time that it passes may be any amount too early. */
static void the_deputy_stands_in_after_it_has_woken_in_vain(void **state)
{
	const struct instant now = clock_now();
	struct deputy *d;

	(void)state;
	w = (struct world){ .loop = loop_new(), .meanwhile = release };
	alarm(PATIENCE_S);
	d = deputy_new(w.loop);
	w.timer = loop_timer_new(w.loop, on_time, NULL);
	deputy_cover(d, do_nothing, NULL, now, true);
	usleep(4 * DEPUTY_WAIT_MS * 1000);
	/* Twice, because a late deputy may serve the first with the old timer. */
	for (int i = 0; i < 2; i++) {
		w.blocks = true;
		w.blocked = false;
		loop_timer_set(w.timer, now);
		deputy_cover(d, wait_for_the_deputy, NULL, now, true);
		assert_false(w.blocks);
	}
	deputy_free(d);
	loop_timer_free(w.timer);
	loop_free(w.loop);
}

/* --- a steady series of turns, by a clock that only they move --- */

#define SERIES_TURNS 60
#define SERIES_BRIEF_US 500

static struct {
	atomic_int_least64_t now_ns; /* 0: the real clock */
	int64_t turn_us, rest_us;
	unsigned looks; /* for events, since the last turn */
	unsigned unlooked; /* turns of the second half that followed the last one without a look */
	/* Of the last turn: */
	bool ran_here;
	int timer_calls;
} series;

struct instant __real_clock_now(void);
struct instant __wrap_clock_now(void);

struct instant __wrap_clock_now(void)
{
	return series.now_ns != 0 ? (struct instant){ series.now_ns } : __real_clock_now();
}

static void take_time(void *arg, struct jobs *jobs)
{
	note_turn(arg, jobs);
	series.now_ns += span_us(series.turn_us).ns;
}

static void rest(void *arg, struct job *job)
{
	(void)arg;
	(void)job;
	series.timer_calls = timer_calls;
	timer_calls = 0;
	series.unlooked += w.over > SERIES_TURNS / 2 && series.looks == 0;
	series.looks = 0;
	series.now_ns += span_us(series.rest_us).ns;
	w.over++;
}

static void submit_in_turn(void *arg)
{
	(void)arg;
	if (w.over == SERIES_TURNS) {
		loop_stop(w.loop);
	} else if (w.over == w.submitted) {
		w.submitted++;
		lane_submit(w.lane, &w.jobs[0]);
	}
}

static void count_look(void *arg)
{
	(void)arg;
	series.looks++;
}

static void run_series(int64_t turn_us, int64_t rest_us)
{
	const struct lane_work work = { take_time, rest, &series.ran_here };
	const int always_readable = eventfd(1, 0);
	struct loop_io *io;

	series.unlooked = 0;
	series.now_ns = span_ms(1000).ns;
	series.turn_us = turn_us;
	series.rest_us = rest_us;
	w = (struct world){ .loop = loop_new(), .own = pthread_self() };
	alarm(PATIENCE_S);
	timer_is_dead = true;
	lane_threads_init(&w.threads, w.loop);
	w.lane = w.threads.maker.make(&w.threads.maker, "brief", work, span_us(SERIES_BRIEF_US));
	loop_at_turn_end(w.loop, submit_in_turn, NULL);
	io = loop_io_new(w.loop, always_readable, count_look, NULL, NULL);
	loop_run(w.loop);
	loop_io_free(io);
	close(always_readable);
	lane_free(w.lane);
	timer_is_dead = false;
	lane_threads_fini(&w.threads);
	loop_free(w.loop);
	series.now_ns = 0;
}

static void longer_turns_borrow_only_after_a_rest(void **state)
{
	(void)state;
	run_series(400, 0);
	assert_true(series.ran_here);
	run_series(1000, 3000);
	assert_true(series.ran_here);
	run_series(1000, 2500);
	assert_false(series.ran_here);
	run_series(2000, 100000);
	assert_false(series.ran_here);
}

static void events_wait_only_behind_a_series_of_short_turns(void **state)
{
	(void)state;
	run_series(50, 0);
	assert_true(series.unlooked > 0);
	run_series(200, 0);
	assert_true(series.ran_here);
	assert_int_equal(series.unlooked, 0);
}

static void the_timer_keeps_running_only_where_turns_follow_closely(void **state)
{
	(void)state;
	run_series(100, 1000);
	assert_true(series.timer_calls <= 1);
	run_series(100, DEPUTY_SOON_US);
	assert_int_equal(series.timer_calls, 2);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(brief_turns_run_on_the_loops_thread),
		cmocka_unit_test(a_job_that_spares_the_loop_runs_on_the_lanes_thread),
		cmocka_unit_test(the_loop_goes_on_while_a_turn_blocks_and_lends_its_thread_no_more),
		cmocka_unit_test(a_lane_that_waits_for_the_loops_thread_needs_no_further_event),
		cmocka_unit_test(jobs_from_the_deputy_follow_the_blocked_one),
		cmocka_unit_test(the_deputy_may_free_the_lane_and_stop_the_loop),
		cmocka_unit_test(work_that_follows_closely_shares_the_timer),
		cmocka_unit_test(the_deputy_stands_in_after_it_has_woken_in_vain),
		cmocka_unit_test(longer_turns_borrow_only_after_a_rest),
		cmocka_unit_test(events_wait_only_behind_a_series_of_short_turns),
		cmocka_unit_test(the_timer_keeps_running_only_where_turns_follow_closely),
	};

	return cmocka_run_group_tests_name("deputy", tests, NULL, NULL);
}
