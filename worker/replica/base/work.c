#include "worker/replica/base/work.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/os/disk_doubt.h"
#include "worker/replica/base/context.h"

/* About a sync of a fast disk. Longer turns gain more from a second core than their wake-ups cost. */
#define BRIEF_US 500

STAILQ_HEAD(works, work);

struct work_lane {
	struct replica *r;
	struct lane *lane;
	const struct work_finish *finish;
	struct works out; /* on the lane, oldest first */
	struct works over; /* done, but not taken over yet */
	struct instant returned; /* when work was last taken over */
	atomic_int_least64_t step_ns; /* when run_as_one() last completed a work */
	size_t count; /* of both lists */
	size_t counts[WORK_CLASSES_MAX]; /* the same by class */
};

/* `job` is the first member of struct work. */
static struct work *work_of(struct job *job)
{
	return (struct work *)job;
}

static enum err run_work(struct replica *r, struct work *w)
{
	enum err e = w->kind->run(r, w);

	if (e != ERR_OK)
		lanes_note(r, w->kind->part, w->kind->what, e);
	disk_set_doubt(false);
	return e;
}

/* Work that was done before the failed one counts as failed, too, because it is not durable without finish() (C3). */
static void run_as_one(struct work_lane *l, struct jobs *jobs)
{
	enum err e = lanes_error(l->r);
	struct job *job;

	/* After an error the rest must not run: it could build on what has failed. */
	for (job = STAILQ_FIRST(jobs); e == ERR_OK && job != NULL; job = STAILQ_NEXT(job, link)) {
		e = run_work(l->r, work_of(job));
		atomic_store_explicit(&l->step_ns, lane_now(l->r).ns, memory_order_relaxed);
	}
	if (e == ERR_OK && (e = l->finish->run(l->r)) != ERR_OK)
		lanes_note(l->r, l->finish->part, l->finish->what, e);
	STAILQ_FOREACH (job, jobs, link)
		work_of(job)->error = e;
}

static void run_each(struct work_lane *l, struct jobs *jobs)
{
	struct job *job;

	STAILQ_FOREACH (job, jobs, link) {
		struct work *w = work_of(job);

		if ((w->error = lanes_error(l->r)) == ERR_OK)
			w->error = run_work(l->r, w);
	}
}

static void on_lane_turn(void *arg, struct jobs *jobs)
{
	struct work_lane *l = arg;

	if (l->finish != NULL)
		run_as_one(l, jobs);
	else
		run_each(l, jobs);
}

/* Lanes return work in the order in which it was submitted. */
static void on_work_done(void *arg, struct job *job)
{
	struct work_lane *l = arg;
	struct work *w = work_of(job);

	assert(w == STAILQ_FIRST(&l->out));
	STAILQ_REMOVE_HEAD(&l->out, link);
	STAILQ_INSERT_TAIL(&l->over, w, link);
	l->r->works_over++;
	wake_parts(l->r, w->wakes != 0 ? w->wakes : WAKE_ALL);
}

struct work_lane *work_lane_new(struct replica *r, const char *name, const struct work_finish *finish)
{
	struct work_lane *l = xcalloc(1, sizeof(*l));
	/* Requests wait for the lanes that work in batches, and for no others. */
	struct span brief = span_us(finish != NULL ? BRIEF_US : 0);

	l->r = r;
	l->finish = finish;
	STAILQ_INIT(&l->out);
	STAILQ_INIT(&l->over);
	l->lane = r->env.lanes->make(
	    r->env.lanes, name, (struct lane_work){ on_lane_turn, on_work_done, l }, brief);
	return l;
}

static void free_one(struct replica *r, struct work *w)
{
	if (w->kind->free != NULL)
		w->kind->free(r, w);
}

static void free_works(struct work_lane *l, struct works *list)
{
	struct work *w;

	while ((w = STAILQ_FIRST(list)) != NULL) {
		STAILQ_REMOVE_HEAD(list, link);
		free_one(l->r, w);
	}
}

void work_lane_end(struct work_lane *l)
{
	if (l == NULL)
		return;
	/* Waits for the thread, which may still be using the work that is freed below. */
	lane_free(l->lane);
	l->lane = NULL;
}

void work_lane_free(struct work_lane *l)
{
	if (l == NULL)
		return;
	assert(l->lane == NULL);
	free_works(l, &l->over); /* these are older than those that were still on the lane */
	free_works(l, &l->out);
	free(l);
}

void work_submit(struct work_lane *l, const struct work_kind *kind, struct work *w)
{
	assert(w->work_class < WORK_CLASSES_MAX);
	w->kind = kind;
	w->since = l->r->now;
	STAILQ_INSERT_TAIL(&l->out, w, link);
	l->count++;
	l->counts[w->work_class]++;
	lane_submit(l->lane, &w->job);
}

void work_take_over(struct work_lane *l)
{
	struct replica *r = l->r;
	struct work *w;

	/* Each work is removed before done() runs, because done() may submit more. */
	while ((w = STAILQ_FIRST(&l->over)) != NULL) {
		STAILQ_REMOVE_HEAD(&l->over, link);
		r->works_over--;
		l->returned = r->now;
		assert(l->count > 0 && l->counts[w->work_class] > 0);
		l->count--;
		l->counts[w->work_class]--;
		/* This work may only have been refused, for the error of another. */
		if (w->error != ERR_OK)
			fail_by_lanes(r);
		else if (!r->failed && w->kind->done != NULL)
			w->kind->done(r, w);
		free_one(r, w);
	}
}

size_t work_count(const struct work_lane *l)
{
	return l->count;
}

size_t work_count_of(const struct work_lane *l, unsigned work_class)
{
	return l->counts[work_class];
}

struct instant work_step_began(const struct work_lane *l)
{
	const struct work *oldest = STAILQ_FIRST(&l->out);
	int64_t ns = atomic_load_explicit(&l->step_ns, memory_order_relaxed);

	if (oldest == NULL || !STAILQ_EMPTY(&l->over))
		return INSTANT_NEVER;
	return (struct instant){ MAX(MAX(oldest->since.ns, l->returned.ns), ns) };
}

void work_free(struct replica *r, struct work *w)
{
	(void)r;
	free(w);
}
