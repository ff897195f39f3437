#include "worker/replica/base/entry_times.h"

#include "common/soft_assert.h"

struct entry_times {
	/* Batch n is at n % ENTRY_TIMES_MAX; first <= durable, committed <= next. */
	struct timed_batch list[ENTRY_TIMES_MAX];
	uint64_t first, durable, committed, next;
};

void entry_times_init(struct replica *r)
{
	r->entry_times = xcalloc(1, sizeof(*r->entry_times));
}

static struct timed_batch *batch_at(struct entry_times *b, uint64_t number)
{
	return &b->list[number % ENTRY_TIMES_MAX];
}

static uint64_t within(const struct entry_times *b, uint64_t number)
{
	if (number < b->first)
		return b->first;
	return number < b->next ? number : b->next;
}

/* Removes batches that a new leader's entries replace, and the oldest one if there is no space for another. */
static void forget_overwritten(struct entry_times *b, uint64_t from)
{
	while (b->next > b->first && batch_at(b, b->next - 1)->last >= from)
		b->next--;
	if (b->next - b->first == ENTRY_TIMES_MAX)
		b->first++;
	b->durable = within(b, b->durable);
	b->committed = within(b, b->committed);
}

void entry_times_given(struct replica *r, uint64_t from, uint64_t last)
{
	struct entry_times *b = r->entry_times;

	forget_overwritten(b, from);
	*batch_at(b, b->next++) = (struct timed_batch){ .last = last, .led = leads(r), .given = r->now };
	soft_assert(from <= last && b->next - b->first <= ENTRY_TIMES_MAX);
}

void entry_times_durable(struct replica *r, uint64_t index)
{
	struct entry_times *b = r->entry_times;

	for (; b->durable < b->next && batch_at(b, b->durable)->last <= index; b->durable++)
		batch_at(b, b->durable)->durable = r->now;
}

void entry_times_committed(struct replica *r, uint64_t index)
{
	struct entry_times *b = r->entry_times;

	for (; b->committed < b->next && batch_at(b, b->committed)->last <= index; b->committed++) {
		struct timed_batch *one = batch_at(b, b->committed);

		one->committed = r->now;
		if (one->led)
			metric_observe_span(r->metrics->commit_seconds, instant_between(one->given, r->now));
	}
}

const struct timed_batch *entry_times_find(const struct replica *r, uint64_t index)
{
	const struct entry_times *b = r->entry_times;
	const struct timed_batch *found = NULL;

	for (uint64_t n = b->next; n > b->first && b->list[(n - 1) % ENTRY_TIMES_MAX].last >= index; n--)
		found = &b->list[(n - 1) % ENTRY_TIMES_MAX];
	return found;
}
