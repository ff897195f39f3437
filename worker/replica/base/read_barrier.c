#include "worker/replica/base/read_barrier.h"

#include <assert.h>

bool read_barrier_ask(struct replica *r, struct read_barrier *b)
{
	*b = (struct read_barrier){ .question = unused_number(r), .asked = r->now };
	return raft_read(r->raft, b->question, r->now) == ERR_OK;
}

void read_barrier_repeat(struct replica *r, struct read_barrier *b)
{
	uint64_t first = b->question;

	assert(b->index == 0);
	read_barrier_ask(r, b);
	if (first != 0)
		b->question = first;
}

struct instant read_barrier_due(const struct replica *r, const struct read_barrier *b)
{
	if (b->index != 0)
		return INSTANT_NEVER;
	return b->question == 0 ? r->now : instant_add(b->asked, r->o.election);
}

void read_barrier_clear(struct read_barrier *b)
{
	b->question = b->index = 0;
}

bool read_barrier_take(struct read_barrier *b, const struct raft_read_done *done)
{
	if (b->index != 0 || b->question == 0 || done->number < b->question)
		return false;
	b->index = done->index;
	return true;
}

bool read_barrier_is_passed(const struct replica *r, const struct read_barrier *b)
{
	return b->index != 0 && b->index <= r->meta.applied_index;
}
