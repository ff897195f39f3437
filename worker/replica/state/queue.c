#include "worker/replica/state/queue.h"

_Static_assert(STATE_CLASSES <= WORK_CLASSES_MAX, "a lane counts its work by class");

void state_queue_start(struct replica *r, const struct work_finish *finish)
{
	r->state_lane = work_lane_new(r, "state", finish);
}

bool state_queue_end(struct replica *r)
{
	work_lane_end(r->state_lane);
	return r->state_lane != NULL;
}

void state_queue_free(struct replica *r)
{
	work_lane_free(r->state_lane);
}

void state_queue_submit(
    struct replica *r, enum state_class work_class, const struct work_kind *kind, struct work *w)
{
	w->work_class = work_class;
	work_submit(r->state_lane, kind, w);
}

void state_queue_take_over(struct replica *r)
{
	work_take_over(r->state_lane);
}

size_t state_queue_count(const struct replica *r, enum state_class work_class)
{
	return work_count_of(r->state_lane, work_class);
}
