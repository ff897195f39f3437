#include "worker/replica/requests/timing.h"

#include "worker/replica/base/entry_times.h"

/* Answers that took less time don't say where it went. */
#define LONG_MS 5

/* 0 if one of the two events did not happen. */
static uint32_t us_between(struct instant from, struct instant to)
{
	int64_t us = from.ns == 0 || to.ns == 0 ? 0 : instant_between(from, to).ns / 1000;

	if (us < 0)
		return 0;
	return us < UINT32_MAX ? (uint32_t)us : UINT32_MAX;
}

static void put_time_of_write(const struct replica *r, const struct pending *p, struct ipc_answer *a)
{
	const struct timed_batch *b = p->index == 0 ? NULL : entry_times_find(r, p->index);
	struct instant committed = b == NULL ? r->now : b->committed;

	a->agree_us = us_between(p->asked, committed);
	if (b == NULL)
		return;
	a->sync_us = us_between(b->given, b->durable);
	a->apply_us = us_between(committed, r->now);
}

void timing_put(const struct replica *r, struct pending *p, struct ipc_answer *a)
{
	if (p->begun.ns == 0 || instant_between(p->begun, r->now).ns < span_ms(LONG_MS).ns)
		return;
	a->queue_us = us_between(p->begun, p->asked.ns != 0   ? p->asked
					   : p->known.ns != 0 ? p->known
							      : r->now);
	waits_note(&p->waits, LIMIT_NONE, r->now);
	a->held_by = (uint8_t)p->waits.longest;
	a->held_us = (uint32_t)MIN(p->waits.at_longest.ns / 1000, UINT32_MAX);
	if (p->kind == REQUEST_WRITE) {
		put_time_of_write(r, p, a);
		return;
	}
	a->agree_us = us_between(p->asked, p->known.ns != 0 ? p->known : r->now);
	a->apply_us = us_between(p->known, r->now);
}
