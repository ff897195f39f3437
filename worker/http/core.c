#include "worker/http/core.h"

#define COSTLY_MS 5
#define REST_MS 2

void core_add(struct server_core *s, struct connection *c, const struct connection_ops *ops,
    const struct source *source)
{
	c->ops = ops;
	sources_add(&s->sources, source);
	TAILQ_INSERT_TAIL(&s->conns, c, link);
	s->count++;
}

void core_remove(struct server_core *s, struct connection *c, const struct source *source)
{
	core_unhold(s, c);
	core_withdraw_flush(s, c);
	TAILQ_REMOVE(&s->conns, c, link);
	sources_remove(&s->sources, source);
	s->count--;
}

void core_report_empty(struct server_core *s)
{
	if (s->stopping && s->count + s->arriving == 0)
		s->handlers->empty(s->arg);
}

void core_hold(struct server_core *s, struct connection *c)
{
	if (!c->held)
		TAILQ_INSERT_TAIL(&s->held, c, in_held);
	c->held = true;
}

void core_unhold(struct server_core *s, struct connection *c)
{
	if (c->held)
		TAILQ_REMOVE(&s->held, c, in_held);
	c->held = false;
}

void core_ask_flush(struct server_core *s, struct connection *c)
{
	if (c->unflushed)
		return;
	c->unflushed = true;
	s->unflushed_count++;
	TAILQ_INSERT_TAIL(&s->unflushed, c, in_unflushed);
	loop_batch_ask(s->flush);
}

void core_withdraw_flush(struct server_core *s, struct connection *c)
{
	if (!c->unflushed)
		return;
	c->unflushed = false;
	s->unflushed_count--;
	TAILQ_REMOVE(&s->unflushed, c, in_unflushed);
}

static void set_backlog(struct server_core *s, struct charge *c, size_t bytes)
{
	bool has_read = bytes < c->backlog;

	if (has_read)
		TAILQ_REMOVE(&s->backlogged, c, in_backlog);
	if (bytes > 0 && (has_read || c->backlog == 0)) {
		TAILQ_INSERT_TAIL(&s->backlogged, c, in_backlog);
		c->backlog_moved = loop_now(s->loop);
	}
	s->backlog = s->backlog - c->backlog + bytes;
	c->backlog = bytes;
}

void core_charge(struct server_core *s, struct charge *c, size_t buffered, size_t unsent, size_t backlog)
{
	set_backlog(s, c, backlog);
	s->unsent = s->unsent - c->unsent + unsent;
	c->unsent = unsent;
	s->buffered = s->buffered - c->buffered + buffered;
	c->buffered = buffered;
}

bool core_is_full(const struct server_core *s)
{
	return s->buffered > s->options.buffered_max;
}

void core_share(struct server_core *s, struct shared_body **shared, struct bytes body)
{
	size_t before = s->shared.bytes;

	if (*shared != NULL)
		shared_body_unref(&s->shared, *shared);
	*shared = body.size > 0 ? shared_body_ref(&s->shared, body) : NULL;
	s->buffered = s->buffered - before + s->shared.bytes;
	s->unsent = s->unsent - before + s->shared.bytes;
}

/* A handler may parse a large body for 100 ms. Bodies that began together also end together, so without a rest between them
 * any other client would wait for all of them. */
void core_give_large(struct server_core *s, struct exchange *x, const struct request *q)
{
	struct instant begun = clock_now(), ended;

	s->handlers->request(s->arg, x, q);
	ended = clock_now();
	if (!instant_passed(instant_add(begun, span_ms(COSTLY_MS)), ended))
		return;
	s->resting = true;
	loop_timer_set(s->rest, instant_add(ended, span_ms(REST_MS)));
}

struct pace_rule core_pace_rule(const struct server_core *s)
{
	return (struct pace_rule){ s->options.silence, s->options.rate, span_times(s->sweep_every, 2) };
}
