#include "worker/api/long_poll.h"

#include <assert.h>
#include <sys/param.h>

/* The time between progress marks. They keep the position from which a watch goes on under a new consensus worker. */
#define MARK_MS 30000
/* A pause lasts at least PAUSE_MS, and at least PAUSE_READS times as long as the last read. */
#define PAUSE_MS 200
#define PAUSE_READS 10

void long_poll_cancel(struct call *c, struct long_poll *p)
{
	assert(!p->asked);
	if (p->watch != 0)
		c->env->cancel(c, p->watch);
	p->watch = 0;
}

static uint64_t begin_polled_flight(struct call *c, struct long_poll *p)
{
	long_poll_cancel(c, p);
	p->asked = true;
	p->due = INSTANT_NEVER;
	return c->env->ask(c, NULL);
}

void long_poll_ask(struct call *c, struct long_poll *p)
{
	begin_polled_flight(c, p);
}

void long_poll_watch(struct call *c, struct long_poll *p, const struct watch_target *target)
{
	struct operation *op = c->env->operation;

	operation_clear(op);
	for (size_t i = 0; i < target->count; i++)
		kv_keys_put(&op->key, &target->keys[i]);
	op->kind = REQUEST_WATCH;
	op->level = target->level;
	kv_watch_put(&op->txn, &(struct kv_watch){ .revision = target->revision,
				   .flags = target->flags,
				   .progress_ms = MARK_MS,
				   .keys = buf_bytes(&op->key) });
	p->watch = begin_polled_flight(c, p);
}

void long_poll_pause(struct call *c, struct long_poll *p)
{
	struct span pause = { MAX(span_ms(PAUSE_MS).ns, p->read_time.ns * PAUSE_READS) };

	p->due = instant_add(c->env->now(c), pause);
}

enum long_poll_news long_poll_receive(
    struct call *c, struct long_poll *p, const struct call_answer *given, struct kv_events *events)
{
	struct reader piece = reader_of(given->from->result);

	p->asked = false;
	if (given->kind != REQUEST_WATCH)
		return LONG_POLL_RESULT;
	if (given->from->error != ERR_OK)
		p->watch = 0;
	else if (kv_events_get(&piece, events))
		return events->events.size > 0 ? LONG_POLL_EVENTS : LONG_POLL_NOTHING;
	long_poll_cancel(c, p);
	long_poll_pause(c, p);
	return LONG_POLL_NOTHING;
}

bool long_poll_is_due(const struct call *c, const struct long_poll *p)
{
	return !p->asked && instant_passed(p->due, c->env->now(c));
}
