#include <assert.h>
#include <errno.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/os/lane_thread.h"
#include "common/report/log.h"
#include "common/mem.h"
#include "common/os/thread.h"

#define MEAN_TURNS 8

/*
 * A lane as a thread. Jobs wait in `queued` for the thread, and in `over` for the loop. Each side takes a
 * whole queue at once, under the lock. A write to the eventfd wakes the loop.
 */
struct lane_thread {
	struct lane lane;
	struct lane_work work;
	pthread_t thread;
	pthread_mutex_t lock;
	pthread_cond_t wake;
	struct jobs queued, over;
	bool busy; /* a thread has a turn of this lane */
	int64_t mean_ns; /* of the recent turns */
	bool ending;
	struct lane_threads *shares; /* NULL: only its own thread runs its turns */
	struct span brief;
	struct jobs submitted; /* with `shares`: in this turn of the loop, and not queued yet */
	bool is_next; /* `submitted` has waited for another lane's turn on the loop's thread */
	bool waits_outside;
	int over_fd;
	struct loop_io *io;
	atomic_int_least64_t turn_ns; /* when the present turn began; 0: the lane is idle */
	LIST_ENTRY(lane_thread) link;
};

/* All lanes of this process. Only the thread that makes and frees lanes uses the list. */
static LIST_HEAD(, lane_thread) lanes = LIST_HEAD_INITIALIZER(lanes);

static struct lane_thread *thread_of(struct lane *lane)
{
	return (struct lane_thread *)(void *)((char *)lane - offsetof(struct lane_thread, lane));
}

/* Does all queued jobs. Call it with the lock, which it releases meanwhile. */
static void take_lane_turn(struct lane_thread *t)
{
	struct jobs jobs = STAILQ_HEAD_INITIALIZER(jobs);
	struct instant began = clock_now();

	STAILQ_CONCAT(&jobs, &t->queued);
	t->busy = true;
	thread_must(pthread_mutex_unlock(&t->lock));
	atomic_store(&t->turn_ns, began.ns);
	t->work.turn(t->work.arg, &jobs);
	atomic_store(&t->turn_ns, 0);
	thread_must(pthread_mutex_lock(&t->lock));
	t->busy = false;
	t->mean_ns += (instant_between(began, clock_now()).ns - t->mean_ns) / MEAN_TURNS;
	STAILQ_CONCAT(&t->over, &jobs);
}

static void *run_lane(void *arg)
{
	struct lane_thread *t = arg;

	thread_must(pthread_mutex_lock(&t->lock));
	while (!t->ending || t->busy || !STAILQ_EMPTY(&t->queued)) {
		if (t->busy || STAILQ_EMPTY(&t->queued)) {
			thread_must(pthread_cond_wait(&t->wake, &t->lock));
			continue;
		}
		take_lane_turn(t);
		/* Without the lock, which the loop needs as soon as it wakes up. */
		thread_must(pthread_mutex_unlock(&t->lock));
		thread_must(eventfd_write(t->over_fd, 1));
		thread_must(pthread_mutex_lock(&t->lock));
	}
	thread_must(pthread_mutex_unlock(&t->lock));
	return NULL;
}

static void return_jobs(struct lane_thread *t)
{
	struct jobs jobs = STAILQ_HEAD_INITIALIZER(jobs);
	struct job *job;

	thread_must(pthread_mutex_lock(&t->lock));
	STAILQ_CONCAT(&jobs, &t->over);
	thread_must(pthread_mutex_unlock(&t->lock));
	while ((job = STAILQ_FIRST(&jobs)) != NULL) {
		STAILQ_REMOVE_HEAD(&jobs, link);
		t->work.done(t->work.arg, job);
	}
}

static void on_jobs_over(void *arg)
{
	struct lane_thread *t = arg;
	eventfd_t count;

	/* Read the eventfd before taking the queue: a job that ends in between kicks it again and is not
	 * missed. */
	if (eventfd_read(t->over_fd, &count) != 0 && errno != EAGAIN)
		fatal(EX_OSERR, "cannot read the eventfd of a lane");
	return_jobs(t);
}

static void submit_to_thread(struct lane *lane, struct job *job)
{
	struct lane_thread *t = thread_of(lane);

	if (t->shares != NULL) {
		STAILQ_INSERT_TAIL(&t->submitted, job, link);
		return;
	}
	thread_must(pthread_mutex_lock(&t->lock));
	STAILQ_INSERT_TAIL(&t->queued, job, link);
	thread_must(pthread_mutex_unlock(&t->lock));
	thread_must(pthread_cond_signal(&t->wake));
}

static void free_thread(struct lane *lane)
{
	struct lane_thread *t = thread_of(lane);

	thread_must(pthread_mutex_lock(&t->lock));
	STAILQ_CONCAT(&t->queued, &t->submitted);
	t->ending = true;
	thread_must(pthread_mutex_unlock(&t->lock));
	thread_must(pthread_cond_signal(&t->wake));
	thread_must(pthread_join(t->thread, NULL));
	assert(!t->busy && STAILQ_EMPTY(&t->queued));
	LIST_REMOVE(t, link);
	loop_io_free(t->io);
	close(t->over_fd);
	thread_must(pthread_cond_destroy(&t->wake));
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
	thread_must(pthread_cond_init(&t->wake, NULL));
	t->over_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	if (t->over_fd == -1)
		fatal(EX_OSERR, "cannot make an eventfd for the lane %s", name);
	t->io = loop_io_new(l, t->over_fd, on_jobs_over, NULL, t);
	t->thread = thread_start(name, run_lane, t);
	LIST_INSERT_HEAD(&lanes, t, link);
	return &t->lane;
}

/* --- brief turns on the loop's thread --- */

static void take_turn_here(void *arg)
{
	struct lane_thread *t = arg;

	thread_must(pthread_mutex_lock(&t->lock));
	take_lane_turn(t);
	/* The deputy may have run the loop meanwhile. */
	if (t->ending || !STAILQ_EMPTY(&t->queued))
		thread_must(pthread_cond_signal(&t->wake));
	thread_must(pthread_mutex_unlock(&t->lock));
}

/* Returns how long the jobs that the loop has submitted will probably take. INT64_MAX if the lane has others. */
static int64_t guess_turn_ns(struct lane_thread *t)
{
	int64_t ns;

	thread_must(pthread_mutex_lock(&t->lock));
	ns = !t->busy && STAILQ_EMPTY(&t->queued) ? t->mean_ns : INT64_MAX;
	thread_must(pthread_mutex_unlock(&t->lock));
	return ns;
}

/* Queues what the loop has submitted, for the caller if it `stays`, and else for the lane's thread. */
static void pass_submitted(struct lane_thread *t, bool stays)
{
	t->is_next = false;
	thread_must(pthread_mutex_lock(&t->lock));
	assert(!stays || !t->busy);
	t->busy |= stays;
	STAILQ_CONCAT(&t->queued, &t->submitted);
	thread_must(pthread_mutex_unlock(&t->lock));
	if (!stays)
		thread_must(pthread_cond_signal(&t->wake));
}

static bool has_submitted(const struct lane_threads *s, const struct lane_thread *t)
{
	return t->shares == s && !STAILQ_EMPTY(&t->submitted);
}

/* Returns the lane that gets the loop's thread, or NULL: one that has waited for it, or else the quickest. Sets *ns to the guess
 * for its turn. */
static struct lane_thread *choose_lane(const struct lane_threads *s, int64_t *ns)
{
	struct lane_thread *t, *best = NULL;
	int64_t guess;

	LIST_FOREACH (t, &lanes, link)
		if (has_submitted(s, t) && (guess = guess_turn_ns(t)) < t->brief.ns &&
		    (best == NULL || t->is_next || (!best->is_next && guess < *ns))) {
			best = t;
			*ns = guess;
		}
	return best;
}

/* Another lane waits for the next call if both turns together are brief. That is cheaper than to wake its thread. */
static bool start_submitted(void *arg)
{
	struct lane_threads *s = arg;
	int64_t ns = 0;
	struct lane_thread *t, *here = deputy_stands_in(s->deputy) ? NULL : choose_lane(s, &ns);

	LIST_FOREACH (t, &lanes, link) {
		if (!has_submitted(s, t))
			continue;
		if (here != NULL && t != here && !t->is_next && guess_turn_ns(t) < t->brief.ns - ns)
			t->is_next = true;
		else
			pass_submitted(t, t == here);
	}
	if (here == NULL)
		return false;
	deputy_cover(s->deputy, take_turn_here, here);
	/* Not `here`, which the deputy may have freed. */
	LIST_FOREACH (t, &lanes, link)
		if (t->shares == s)
			return_jobs(t);
	return true;
}

static struct lane *make_thread_lane(
    struct lane_maker *maker, const char *name, struct lane_work work, struct span brief)
{
	struct lane_threads *s = (struct lane_threads *)maker;
	struct lane *l = lane_thread_new(s->loop, name, work);

	thread_of(l)->brief = brief;
	if (brief.ns > 0)
		thread_of(l)->shares = s;
	return l;
}

void lane_threads_init(struct lane_threads *s, struct loop *l)
{
	*s = (struct lane_threads){ { make_thread_lane }, l, deputy_new(l) };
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
