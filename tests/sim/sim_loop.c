#include "tests/sim/sim_loop.h"

#include <assert.h>
#include <stddef.h>

struct instant loop_now(struct loop *l)
{
	return *l->now;
}

struct loop_timer *loop_timer_new(struct loop *l, void (*on_time)(void *arg), void *arg)
{
	assert(l->timer.on_time == NULL);
	l->timer = (struct loop_timer){ l, on_time, arg, INSTANT_NEVER };
	return &l->timer;
}

void loop_timer_set(struct loop_timer *t, struct instant when)
{
	t->at = when;
	if (t->loop->on_timer_set != NULL)
		t->loop->on_timer_set(t->loop);
}

void loop_timer_free(struct loop_timer *t)
{
	t->on_time = NULL;
}
