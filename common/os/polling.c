#include "common/os/polling.h"

/* The loop keeps polling if three waits in four are short. */
#define CREDIT_MOST 16
#define CREDIT_NEEDED 8
#define LONG_WAIT_COST 3

/* Longer than a turn of another worker, and shorter than a time slice of the kernel. */
#define SLOW_YIELD_US 1000
/* A few wake-ups. */
#define LONG_TURN_US 200
#define PAUSE_LEAST_MS 4
#define PAUSE_MOST_MS 1024

bool polling_goes_on(const struct polling *p, struct instant began, struct instant now)
{
	return p->credit >= CREDIT_NEEDED && instant_passed(p->paused_until, now) &&
	       !instant_passed(instant_add(began, p->longest), now);
}

/* One slow yield may be an accident. If the next follows soon, a neighbour is busy, and the pause grows. */
void polling_note_yield(struct polling *p, struct instant from, struct instant now)
{
	if (instant_between(from, now).ns < span_us(SLOW_YIELD_US).ns)
		return;
	if (instant_passed(instant_add(p->paused_until, p->pause), from))
		p->pause = span_ms(PAUSE_LEAST_MS);
	else if (p->pause.ns < span_ms(PAUSE_MOST_MS).ns)
		p->pause = span_times(p->pause, 4);
	p->paused_until = instant_add(now, p->pause);
}

void polling_note_turn(struct polling *p, struct instant from, struct instant now)
{
	struct instant until = instant_add(now, span_ms(PAUSE_LEAST_MS));

	if (instant_between(from, now).ns >= span_us(LONG_TURN_US).ns &&
	    instant_passed(p->paused_until, until))
		p->paused_until = until;
}

void polling_note_wait(struct polling *p, struct span waited)
{
	if (waited.ns > p->longest.ns)
		p->credit -= p->credit < LONG_WAIT_COST ? p->credit : LONG_WAIT_COST;
	else if (p->credit < CREDIT_MOST)
		p->credit++;
}
