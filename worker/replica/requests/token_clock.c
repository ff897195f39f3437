#include "worker/replica/requests/token_clock.h"

#include <sys/param.h>

#include "worker/kv/access/principals.h"
#include "worker/replica/requests/leases/waiters.h"
#include "worker/replica/requests/watches/watch.h"

/* The time of day may be set forward, which no timer notices. */
#define LOOK_MS_MAX 1000

struct token_clock {
	struct instant due;
};

void token_clock_init(struct replica *r)
{
	r->token_clock = xcalloc(1, sizeof(*r->token_clock));
	r->token_clock->due = INSTANT_NEVER;
}

static bool tell_time_of_day(struct replica *r)
{
	return principals_need_time(r->principals) && r->env.wall_clock != NULL &&
	       principals_tell_time(r->principals, r->env.wall_clock(r->env.arg));
}

static void plan_next_look(struct replica *r)
{
	const uint64_t left_ms = principals_time_left(r->principals);

	r->token_clock->due = left_ms == UINT64_MAX
				  ? INSTANT_NEVER
				  : instant_add(r->now, span_ms((int64_t)MIN(left_ms, LOOK_MS_MAX)));
}

void token_clock_reset(struct replica *r)
{
	if (tell_time_of_day(r))
		waiters_wake_expired(r);
	plan_next_look(r);
}

void token_clock_follow(struct replica *r)
{
	if (!tell_time_of_day(r))
		return;
	r->principals_version++;
	wake_parts(r, WAKE_ALL);
	watches_recheck(r);
	waiters_wake_expired(r);
	plan_next_look(r);
}

struct instant token_clock_deadline(const struct replica *r)
{
	return r->token_clock->due;
}

void token_clock_tick(struct replica *r)
{
	if (!instant_passed(r->token_clock->due, r->now))
		return;
	token_clock_follow(r);
	plan_next_look(r);
}
