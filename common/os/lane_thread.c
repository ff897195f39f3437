#include <assert.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/param.h>
#include <sys/queue.h>

#include "common/os/lane_thread.h"
#include "common/mem.h"
#include "common/os/thread.h"

#define MEAN_TURNS 8

/* A lane that has rested this many times as long as a turn takes may borrow for up to this many times `brief`. So such turns
 * of one lane keep the loop for a quarter of its time at most. */
#define RESTED_FACTOR 3

/* Events do not wait behind a series of one lane's turns that take this long each. */
#define LONG_TURN_US 100

/* Another borrowed turn is expected after one of this lane if that was right in about nine cases of ten. */
#define FOLLOWED_MOST 24
#define FOLLOWED_NEEDED 16
#define NOT_FOLLOWED_COST 8

/*
 * A lane as a thread. Jobs wait in `queued` for the thread, and in `over` for the loop. Each side takes a
 * whole queue at once, under the lock.
 */
struct lane_thread {
	struct lane lane;
	struct lane_work work;
	pthread_t thread;
	sem_t wake; /* a condition variable would cost the woken thread another system call */
	struct loop_wakeup *wakeup;

	pthread_mutex_t lock;
	struct jobs queued, over;
	bool sleeps, ending;

	/* For the thread that takes a turn: */
	int64_t mean_ns; /* of the recent turns */
	struct instant ended; /* the last turn */
	atomic_int_least64_t turn_ns; /* when the present turn began; 0: the lane is idle */
	pthread_mutex_t borrowing; /* held during a turn on the loop's thread */

	/* For the loop: */
	struct jobs submitted; /* and not queued yet */
	size_t submitted_count, out_count; /* `out`: queued, and not returned yet */
	bool waits_outside;
	struct lane_threads *shares; /* NULL: only its own thread runs its turns */
	struct span brief;
	bool is_next; /* `submitted` has waited for another lane's turn on the loop's thread */
	bool spares_loop; /* a job of `submitted` says so */
	unsigned followed; /* rises when another borrowed turn comes soon after one of this lane */
	LIST_ENTRY(lane_thread) link, borrower_link;
};

/* All lanes of this process. Only the thread that makes and frees lanes uses the list. */
static LIST_HEAD(, lane_thread) lanes = LIST_HEAD_INITIALIZER(lanes);

static struct lane_thread *thread_of(struct lane *lane)
{
	return (struct lane_thread *)(void *)((char *)lane - offsetof(struct lane_thread, lane));
}

static void take_lane_turn(struct lane_thread *t, struct jobs *jobs, struct instant began)
{
	atomic_store_explicit(&t->turn_ns, began.ns, memory_order_relaxed);
	t->work.turn(t->work.arg, jobs);
	atomic_store_explicit(&t->turn_ns, 0, memory_order_relaxed);
	t->ended = clock_now();
	t->mean_ns += (instant_between(began, t->ended).ns - t->mean_ns) / MEAN_TURNS;
}

static void *run_lane(void *arg)
{
	struct lane_thread *t = arg;
	struct jobs jobs = STAILQ_HEAD_INITIALIZER(jobs);

	for (;;) {
		const bool has_worked = !STAILQ_EMPTY(&jobs);
		bool ending;

		thread_must(pthread_mutex_lock(&t->lock));
		STAILQ_CONCAT(&t->over, &jobs);
		STAILQ_CONCAT(&jobs, &t->queued);
		t->sleeps = STAILQ_EMPTY(&jobs);
		ending = t->ending;
		thread_must(pthread_mutex_unlock(&t->lock));
		/* Without the lock, which the loop needs as soon as it wakes up. */
		if (has_worked)
			loop_wakeup_send(t->wakeup);
		if (!STAILQ_EMPTY(&jobs))
			take_lane_turn(t, &jobs, clock_now());
		else if (ending)
			return NULL;
		else
			sem_wait(&t->wake);
	}
}

/* Passes what the loop has submitted to the lane's thread. */
static void queue_submitted(struct lane_thread *t, bool ending)
{
	bool sleeps;

	t->is_next = t->spares_loop = false;
	t->out_count += t->submitted_count;
	t->submitted_count = 0;
	thread_must(pthread_mutex_lock(&t->lock));
	STAILQ_CONCAT(&t->queued, &t->submitted);
	t->ending = ending;
	sleeps = t->sleeps;
	t->sleeps = false;
	thread_must(pthread_mutex_unlock(&t->lock));
	if (sleeps)
		thread_must(sem_post(&t->wake));
}

/* Returns their number. */
static size_t return_jobs(const struct lane_thread *t, struct jobs *jobs)
{
	size_t count = 0;

	for (struct job *job; (job = STAILQ_FIRST(jobs)) != NULL; count++) {
		STAILQ_REMOVE_HEAD(jobs, link);
		t->work.done(t->work.arg, job);
	}
	return count;
}

static void on_jobs_over(void *arg)
{
	struct lane_thread *t = arg;
	struct jobs jobs = STAILQ_HEAD_INITIALIZER(jobs);
	size_t count;

	thread_must(pthread_mutex_lock(&t->lock));
	STAILQ_CONCAT(&jobs, &t->over);
	thread_must(pthread_mutex_unlock(&t->lock));
	count = return_jobs(t, &jobs);
	t->out_count -= count;
}

static void submit_to_thread(struct lane *lane, struct job *job)
{
	struct lane_thread *t = thread_of(lane);

	STAILQ_INSERT_TAIL(&t->submitted, job, link);
	t->submitted_count++;
	if (t->shares == NULL)
		queue_submitted(t, false);
	else
		t->spares_loop |= job->spares_loop;
}

static void stop_borrowing(struct lane_thread *t)
{
	/* The caller may be the deputy, while the loop's thread has a turn of this lane. */
	thread_must(pthread_mutex_lock(&t->borrowing));
	thread_must(pthread_mutex_unlock(&t->borrowing));
	if (t->shares->last == t)
		t->shares->last = NULL;
	LIST_REMOVE(t, borrower_link);
}

static void free_thread(struct lane *lane)
{
	struct lane_thread *t = thread_of(lane);

	if (t->shares != NULL)
		stop_borrowing(t);
	queue_submitted(t, true);
	thread_must(pthread_join(t->thread, NULL));
	assert(STAILQ_EMPTY(&t->queued));
	LIST_REMOVE(t, link);
	loop_wakeup_free(t->wakeup);
	thread_must(sem_destroy(&t->wake));
	thread_must(pthread_mutex_destroy(&t->borrowing));
	thread_must(pthread_mutex_destroy(&t->lock));
	free(t);
}

static const struct lane_ops thread_ops = { submit_to_thread, free_thread };

struct lane *lane_thread_new(struct loop *l, const char *name, struct lane_work work)
{
	struct lane_thread *t = xcalloc(1, sizeof(*t));

	t->lane.ops = &thread_ops;
	t->work = work;
	STAILQ_INIT(&t->submitted);
	STAILQ_INIT(&t->queued);
	STAILQ_INIT(&t->over);
	thread_must(pthread_mutex_init(&t->lock, NULL));
	thread_must(pthread_mutex_init(&t->borrowing, NULL));
	thread_must(sem_init(&t->wake, 0, 0));
	t->wakeup = loop_wakeup_new(l, on_jobs_over, t);
	t->thread = thread_start(name, run_lane, t);
	LIST_INSERT_HEAD(&lanes, t, link);
	return &t->lane;
}

/* --- brief turns on the loop's thread --- */

struct borrowed_turn {
	struct lane_thread *lane;
	struct jobs jobs;
	struct instant began;
};

static void take_turn_here(void *arg)
{
	struct borrowed_turn *b = arg;

	take_lane_turn(b->lane, &b->jobs, b->began);
	thread_must(pthread_mutex_unlock(&b->lane->borrowing));
}

static void note_borrower(struct lane_threads *s, struct lane_thread *t, struct instant now)
{
	struct lane_thread *last = s->last;

	if (last != NULL && instant_between(s->last_began, now).ns >= span_us(DEPUTY_SOON_US).ns)
		last->followed -= MIN(last->followed, NOT_FOLLOWED_COST);
	else if (last != NULL && last->followed < FOLLOWED_MOST)
		last->followed++;
	s->last = t;
	s->last_began = now;
}

static void borrow_thread(struct lane_threads *s, struct lane_thread *t)
{
	struct borrowed_turn b = { t, STAILQ_HEAD_INITIALIZER(b.jobs), clock_now() };
	const bool is_long_series = s->last == t && t->mean_ns >= span_us(LONG_TURN_US).ns;

	STAILQ_CONCAT(&b.jobs, &t->submitted);
	t->submitted_count = 0;
	t->is_next = false;
	note_borrower(s, t, b.began);
	thread_must(pthread_mutex_lock(&t->borrowing));
	deputy_cover(s->deputy, take_turn_here, &b, b.began, t->followed >= FOLLOWED_NEEDED);
	if (!is_long_series)
		loop_skip_look(s->loop);
	/* The deputy may have freed the lane. */
	if (s->last != NULL)
		return_jobs(t, &b.jobs);
}

/* Will the jobs that the loop has submitted probably be done soon, even after another turn of `before_ns`? */
static bool is_turn_brief(const struct lane_thread *t, int64_t before_ns)
{
	int64_t ns, rest_ns;

	/* While jobs are out, its thread may be changing the times. */
	if (t->spares_loop || t->out_count > 0)
		return false;
	ns = before_ns + t->mean_ns;
	rest_ns = instant_between(t->ended, loop_now(t->shares->loop)).ns;
	return ns < t->brief.ns || (ns < RESTED_FACTOR * t->brief.ns && RESTED_FACTOR * ns <= rest_ns);
}

/* Returns the lane that gets the loop's thread, or NULL: one that has waited for it, or else the quickest. */
static struct lane_thread *choose_lane(const struct lane_threads *s)
{
	struct lane_thread *t, *best = NULL;

	LIST_FOREACH (t, &s->borrowers, borrower_link)
		if (t->submitted_count > 0 && is_turn_brief(t, 0) &&
		    (best == NULL || t->is_next || (!best->is_next && t->mean_ns < best->mean_ns)))
			best = t;
	return best;
}

/* Another lane waits for the next call if both turns together are brief. That is cheaper than to wake its thread. */
static bool start_submitted(void *arg)
{
	struct lane_threads *s = arg;
	const bool is_deputy = deputy_stands_in(s->deputy);
	/* A lane takes one turn at a time, so further jobs wait until the loop's thread is back. */
	struct lane_thread *t, *here = is_deputy ? s->last : choose_lane(s);

	LIST_FOREACH (t, &s->borrowers, borrower_link) {
		if (t->submitted_count == 0 || t == here)
			continue;
		if (!is_deputy && here != NULL && !t->is_next && is_turn_brief(t, here->mean_ns))
			t->is_next = true;
		else
			queue_submitted(t, false);
	}
	if (is_deputy || here == NULL)
		return false;
	borrow_thread(s, here);
	return true;
}

static struct lane *make_thread_lane(
    struct lane_maker *maker, const char *name, struct lane_work work, struct span brief)
{
	struct lane_threads *s = (struct lane_threads *)maker;
	struct lane_thread *t = thread_of(lane_thread_new(s->loop, name, work));

	if (brief.ns > 0) {
		t->brief = brief;
		t->shares = s;
		LIST_INSERT_HEAD(&s->borrowers, t, borrower_link);
	}
	return &t->lane;
}

void lane_threads_init(struct lane_threads *s, struct loop *l)
{
	*s = (struct lane_threads){ .maker = { make_thread_lane }, .loop = l, .deputy = deputy_new(l) };
	loop_between_turns(l, start_submitted, s);
}

void lane_threads_fini(struct lane_threads *s)
{
	loop_between_turns(s->loop, NULL, NULL);
	deputy_free(s->deputy);
}

/* --- the watchdog --- */

void lane_thread_waits_outside(struct lane *l)
{
	thread_of(l)->waits_outside = true;
}

struct span lane_thread_stuck(struct instant now)
{
	struct span longest = span_ms(0);
	struct lane_thread *t;

	LIST_FOREACH (t, &lanes, link) {
		struct instant began = { atomic_load(&t->turn_ns) };

		if (!t->waits_outside && began.ns != 0 && instant_between(began, now).ns > longest.ns)
			longest = instant_between(began, now);
	}
	return longest;
}
