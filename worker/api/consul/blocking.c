#include "worker/api/consul/blocking.h"

#include <stdlib.h>

#include "common/crc.h"

/* Consul adds up to this part of the wait, so that queries which began together do not return together. */
#define JITTER_PART 16
#define POLL_MS 250

struct instant consul_wait_until(struct call *c)
{
	static uint32_t noise;
	struct instant now = c->env->now(c);
	uint32_t wait_ms = c->note.consul.wait_ms;

	noise = crc32c(noise, bytes_of(&now, sizeof(now)));
	return instant_add(now, span_ms((int64_t)wait_ms + noise % (wait_ms / JITTER_PART + 1)));
}

struct consul_poll consul_poll_begin(struct call *c)
{
	c->waits = c->endless = c->note.consul.index != 0;
	return (struct consul_poll){ c->env->operation->level, consul_wait_until(c), INSTANT_NEVER };
}

static bool is_poll_over(struct call *c, const struct consul_poll *p)
{
	return c->env->node.stopping || instant_passed(p->until, c->env->now(c));
}

bool consul_poll_goes_on(struct call *c, struct consul_poll *p, uint64_t index)
{
	if (index > c->note.consul.index)
		return false;
	if (is_poll_over(c, p)) {
		if (p->level != LEVEL_STALE || index == c->note.consul.index)
			return false;
		/* The client may have its index from a node that is ahead of this one, and must not get a lower one. */
		p->level = LEVEL_LINEARIZABLE;
	}
	p->due = instant_add(c->env->now(c), span_ms(POLL_MS));
	return true;
}

bool consul_poll_take_turn(struct call *c, struct consul_poll *p)
{
	if (p->due.ns == INSTANT_NEVER.ns || (!instant_passed(p->due, c->env->now(c)) && !is_poll_over(c, p)))
		return false;
	p->due = INSTANT_NEVER;
	return true;
}

struct polled_read {
	struct buf txn;
	struct consul_poll poll;
};

static void begin_polled_read(struct call *c, const struct request *q)
{
	const struct operation *op = c->env->operation;

	(void)q;
	if (c->note.consul.index != 0) {
		struct polled_read *p = c->data = xcalloc(1, sizeof(*p));

		p->poll = consul_poll_begin(c);
		buf_append(&p->txn, buf_bytes(&op->txn));
	}
	c->env->ask(c, NULL);
}

static void answer_polled_read(struct call *c, const struct call_answer *given)
{
	const struct consul_polled *polled = c->match.route->data;
	struct polled_read *p = c->data;
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);

	a.note = &c->note;
	c->note.consul.leaderless = c->env->node.leaderless;
	if (p == NULL || a.error != ERR_OK || !consul_poll_goes_on(c, &p->poll, polled->index(&a))) {
		c->endless = false;
		call_render(c, given);
	}
	buf_free(&why);
}

static void tick_polled_read(struct call *c)
{
	struct operation *op = c->env->operation;
	struct polled_read *p = c->data;

	if (p == NULL || !consul_poll_take_turn(c, &p->poll))
		return;
	operation_clear(op);
	op->kind = REQUEST_READ;
	op->level = p->poll.level;
	buf_append(&op->txn, buf_bytes(&p->txn));
	c->env->ask(c, NULL);
}

static void end_polled_read(struct call *c)
{
	struct polled_read *p = c->data;

	if (p != NULL)
		buf_free(&p->txn);
	free(p);
}

const struct call_ops consul_polled_call = {
	.begin = begin_polled_read,
	.answer = answer_polled_read,
	.tick = tick_polled_read,
	.stop = tick_polled_read,
	.end = end_polled_read,
};
