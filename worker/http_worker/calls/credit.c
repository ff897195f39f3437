#include "worker/http_worker/calls/credit.h"

void credit_spend(struct credit *c, size_t bytes)
{
	/* The consensus worker sends a piece whole, even if it is larger than the credit. It counts the rest as a debt, so
	 * this side must do so, too: otherwise it would give too little credit, and the stream would stop for good. */
	c->owed -= (int64_t)bytes;
}

int64_t credit_grant(struct credit *c, size_t window, size_t unsent)
{
	int64_t room = (int64_t)window - (int64_t)unsent, more = room - c->owed;

	if (room < (int64_t)window / 4 || more < (int64_t)window / 4)
		return 0;
	c->owed = room;
	return more;
}
