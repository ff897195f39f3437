#include "worker/api/consul/blocking.h"

#include "common/crc.h"

/* Consul adds up to this part of the wait, so that queries which began together do not return together. */
#define JITTER_PART 16
/* The pager has the names, and so has the watch, or else the read that follows it and that has them twice. */
#define NAME_COPIES 3
/* The client of a query that returns early asks again at once. This keeps it from spinning. */
#define HURRIED_WAIT_MS 1000

void blocking_init(struct call *c, struct blocking_query *b, const struct kv_step *step)
{
	static uint32_t noise;
	struct instant now = c->env->now(c);
	uint32_t wait_ms = c->note.wait_ms;

	noise = crc32c(noise, bytes_of(&now, sizeof(now)));
	*b = (struct blocking_query){
		.until = instant_add(now, span_ms((int64_t)wait_ms + noise % (wait_ms / JITTER_PART + 1))),
	};
	pager_init(&b->pager, step, c->env->operation->level);
}

/* A client of Consul names no deadline, so its list may wait for memory beyond [limits] request. */
void blocking_ask(struct call *c, struct blocking_query *b)
{
	c->env->operation->patient = true;
	long_poll_ask(c, &b->poll);
}

bool blocking_is_over(const struct call *c, const struct blocking_query *b)
{
	return c->note.wait_index == 0 || c->env->node.stopping || instant_passed(b->until, c->env->now(c));
}

void blocking_wait(struct call *c, const struct blocking_query *b)
{
	c->waits = c->endless = true;
	c->stays = CALL_BYTES + NAME_COPIES * b->pager.names.size + blob_bytes(c->note.list).size;
}

void blocking_end_wait(struct call *c, struct blocking_query *b)
{
	long_poll_cancel(c, &b->poll);
	c->endless = false;
	c->stays = 0;
}

void blocking_give_way(const struct call *c, struct blocking_query *b)
{
	struct span left = span_ms(c->displaced ? 0 : HURRIED_WAIT_MS);

	if (c->hurried)
		b->until = instant_least(b->until, instant_add(c->env->now(c), left));
}

bool blocking_raise_level(const struct call *c, struct blocking_query *b, uint64_t reached)
{
	if (!blocking_is_over(c, b) || b->pager.level != LEVEL_STALE || reached >= c->note.wait_index)
		return false;
	b->pager.level = LEVEL_LINEARIZABLE;
	return true;
}
