#include "worker/replica/state/queue.h"

#include <assert.h>
#include <stdlib.h>

_Static_assert(STATE_CLASSES <= WORK_CLASSES_MAX, "a lane counts its work by class");

/* Slow work waits this long at most. Beyond that the lane is overloaded, and background work must keep up with the entries. */
#define HOLD_MS 10

struct state_queue {
	STAILQ_HEAD(, work) held; /* slow work that the lane has not got yet, oldest first */
	size_t counts[STATE_CLASSES]; /* of that work */
	bool has_yielded; /* quick work has come back while the oldest was held */
	struct instant large_read_over; /* the turn that took the last one over */
};

void state_queue_start(struct replica *r, const struct work_finish *finish)
{
	r->state_queue = xcalloc(1, sizeof(*r->state_queue));
	STAILQ_INIT(&r->state_queue->held);
	r->state_lane = work_lane_new(r, "state", finish);
}

static void release_oldest(struct replica *r)
{
	struct state_queue *q = r->state_queue;
	struct work *w = STAILQ_FIRST(&q->held);

	assert(q->counts[w->work_class] > 0);
	STAILQ_REMOVE_HEAD(&q->held, link);
	q->counts[w->work_class]--;
	q->has_yielded = false;
	work_submit(r->state_lane, w->kind, w);
}

static void release_all(struct replica *r)
{
	while (!STAILQ_EMPTY(&r->state_queue->held))
		release_oldest(r);
}

bool state_queue_end(struct replica *r)
{
	if (r->state_lane == NULL)
		return false;
	release_all(r);
	work_lane_end(r->state_lane);
	return true;
}

void state_queue_free(struct replica *r)
{
	work_lane_free(r->state_lane);
	free(r->state_queue);
}

void state_queue_submit(
    struct replica *r, enum state_class work_class, const struct work_kind *kind, struct work *w)
{
	w->work_class = work_class;
	/* On the loop's thread, a series of them would delay each step of other clients. */
	w->job.spares_loop =
	    work_class == STATE_LARGE_READ && r->state_queue->large_read_over.ns == r->now.ns;
	if (work_class == STATE_LARGE_READ || work_class == STATE_BACKGROUND) {
		w->kind = kind;
		w->since = r->now;
		STAILQ_INSERT_TAIL(&r->state_queue->held, w, link);
		r->state_queue->counts[work_class]++;
		wake_parts(r, WAKE_STATE);
		return;
	}
	if (work_class == STATE_BARRIER)
		release_all(r);
	work_submit(r->state_lane, kind, w);
}

static size_t count_slow_work(const struct work_lane *lane)
{
	return work_count_of(lane, STATE_LARGE_READ) + work_count_of(lane, STATE_BACKGROUND);
}

/* A lane returns the work of one turn together. So quick work would also wait for slow work that follows it in its turn. */
struct instant state_queue_deadline(const struct replica *r)
{
	const struct state_queue *q = r->state_queue;

	if (q == NULL || STAILQ_EMPTY(&q->held))
		return INSTANT_NEVER;
	if (count_slow_work(r->state_lane) == 0 && (work_count(r->state_lane) == 0 || q->has_yielded))
		return r->now;
	return instant_add(STAILQ_FIRST(&q->held)->since, span_ms(HOLD_MS));
}

void state_queue_turn(struct replica *r)
{
	while (instant_passed(state_queue_deadline(r), r->now))
		release_oldest(r);
}

void state_queue_take_over(struct replica *r)
{
	struct state_queue *q = r->state_queue;
	size_t quick = work_count(r->state_lane) - count_slow_work(r->state_lane);
	size_t large = work_count_of(r->state_lane, STATE_LARGE_READ);
	bool holds = !STAILQ_EMPTY(&q->held);

	work_take_over(r->state_lane);
	if (work_count_of(r->state_lane, STATE_LARGE_READ) < large)
		q->large_read_over = r->now;
	q->has_yielded |= holds && work_count(r->state_lane) - count_slow_work(r->state_lane) < quick;
}

size_t state_queue_count(const struct replica *r, enum state_class work_class)
{
	return work_count_of(r->state_lane, work_class) + r->state_queue->counts[work_class];
}
