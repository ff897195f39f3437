#include "worker/replica/base/chore.h"

#include <assert.h>

void chore_want(struct replica *r, struct chore *c, struct span from_now)
{
	struct instant at = instant_add(r->now, from_now);

	/* The first request sets the time; later ones can only bring it forward. Otherwise steady writes would
	 * postpone it forever. */
	if (c->due && instant_passed(c->at, at))
		return;
	c->at = at;
	c->due = true;
	wake_parts(r, WAKE_ALL);
}

struct instant chore_time(const struct chore *c)
{
	return c->due && !c->busy ? c->at : INSTANT_NEVER;
}

void chore_begin(struct replica *r, struct chore *c, const struct work_kind *kind)
{
	assert(!c->busy);
	c->due = false;
	c->busy = true;
	work_submit(r->maintenance_lane, kind, &c->work);
}
