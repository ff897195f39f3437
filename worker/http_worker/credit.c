#include "worker/http_worker/credit.h"

#include <sys/param.h>

static void set_owed(struct call_budget *b, struct credit *c, int64_t owed)
{
	b->promised += MAX(owed, 0) - MAX(c->owed, 0);
	c->owed = owed;
}

static int64_t share_of_window(const struct call_budget *b, size_t window)
{
	return (int64_t)MAX(window / (2 * b->streams), CREDIT_BYTES_LEAST);
}

void credit_spend(struct call_budget *b, struct credit *c, size_t bytes)
{
	/* The consensus worker sends a piece whole, even if it is larger than the credit. It counts the rest as a debt, so
	 * this side must do so, too: otherwise it would give too little credit, and the stream would stop for good. */
	set_owed(b, c, c->owed - (int64_t)bytes);
	c->recent += (int64_t)bytes;
}

/* The credit that the stream should have while the window has this much room. */
static int64_t credit_target(const struct call_budget *b, const struct credit *c, size_t window, int64_t room)
{
	int64_t share = share_of_window(b, window), unpromised = room - (b->promised - MAX(c->owed, 0));

	if (b->streams == 1)
		return room;
	return c->recent < share / 2 ? share : MAX(share, MIN(unpromised, (int64_t)window / 2));
}

int64_t credit_grant(struct call_budget *b, struct credit *c, size_t window, size_t unsent)
{
	int64_t room = (int64_t)window - (int64_t)unsent, target, more;

	if (room < (int64_t)window / 4)
		return 0;
	target = credit_target(b, c, window, room);
	more = target - c->owed;
	if (more < (b->streams == 1 ? (int64_t)window : target) / 4)
		return 0;
	set_owed(b, c, target);
	return more;
}

int64_t credit_reclaim(struct call_budget *b, struct credit *c, size_t window)
{
	int64_t share = share_of_window(b, window), excess = c->owed - share, recent = c->recent;

	c->recent = 0;
	if (b->streams == 1 || recent > 0 || excess < share)
		return 0;
	set_owed(b, c, share);
	return excess;
}

void credit_reset(struct call_budget *b, struct credit *c)
{
	set_owed(b, c, 0);
}
