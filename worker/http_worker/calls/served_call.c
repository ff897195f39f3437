#include "worker/http_worker/calls/served_call.h"

#include <stdlib.h>

#include "common/net/flow.h"
#include "worker/http_worker/calls/dispatch.h"
#include "worker/http_worker/meters/grpc_meter.h"

/* Detached calls have no connection, so the limit of connections does not bound them. */
#define DETACHED_MAX 65536

/* Short calls that follow each other need no sweep, so it wakes nobody. But not each of them has to move the timer. */
static void put_off_sweep(struct http *h, struct instant now)
{
	if (!instant_passed(h->calls.sweep_stays, now))
		return;
	h->calls.sweep_stays = instant_add(now, span_ms(HTTP_SWEEP_MS / 2));
	loop_timer_set(h->sweep, instant_add(now, span_ms(HTTP_SWEEP_MS)));
}

struct served_call *served_call_open(
    struct http *h, struct exchange *x, const struct match *m, const struct request *q, uint64_t cluster)
{
	struct served_call *s = xmalloc(sizeof(*s));

	*s = (struct served_call){
		.call = { .env = &h->env,
		    .match = *m,
		    .note = h->operation.note,
		    .head_only = q->method == METHOD_HEAD,
		    .secure = x->tls },
		.http = h,
		.ops = m->route->call != NULL ? m->route->call : &call_single,
		.exchange = x,
		.cluster = cluster,
		.pacing.flow = flow_of_address(&x->source.ip),
		.streamed = match_has(m, ROUTE_STREAM),
		.begun = http_now(h),
		.answered = http_now(h),
		.waits = x->waits,
		.unread = x->waits.total,
	};
	h->operation.note = (struct note){ 0 };
	grpc_meter_begin(s, q->body.size);
	trace_read(q, &s->trace);
	x->tag = (uintptr_t)s;
	if (TAILQ_EMPTY(&h->calls.all))
		put_off_sweep(h, s->begun);
	TAILQ_INSERT_TAIL(&h->calls.all, s, in_all);
	return s;
}

void served_call_set_unwritten(struct served_call *s, bool unwritten)
{
	if (unwritten && !s->unwritten)
		TAILQ_INSERT_TAIL(&s->http->calls.unwritten, s, in_unwritten);
	else if (!unwritten && s->unwritten)
		TAILQ_REMOVE(&s->http->calls.unwritten, s, in_unwritten);
	s->unwritten = unwritten;
}

void served_call_set_woken(struct served_call *s, bool woken)
{
	if (woken && !s->woken)
		TAILQ_INSERT_TAIL(&s->http->calls.woken, s, in_woken);
	else if (!woken && s->woken)
		TAILQ_REMOVE(&s->http->calls.woken, s, in_woken);
	s->woken = woken;
}

void served_call_free(struct served_call *s)
{
	struct calls *all = &s->http->calls;

	/* The head of a stream was counted as a success, so a later failure is counted in addition. */
	if (s->call.begun && s->call.status >= 400)
		meter_count(s->http->meter, &s->call.match, s->call.status);
	grpc_meter_end(s);
	dispatch_abandon(s);
	if (s->ops->end != NULL)
		s->ops->end(&s->call);
	if (all->next == s)
		all->next = TAILQ_NEXT(s, in_all);
	TAILQ_REMOVE(&all->all, s, in_all);
	/* Without calls there is no sweep, and the next call puts it off. */
	if (TAILQ_EMPTY(&all->all))
		all->spared = 0;
	seats_release(&all->seats, s);
	served_call_set_unwritten(s, false);
	served_call_set_woken(s, false);
	if (s->resumed)
		TAILQ_REMOVE(&all->resumed, s, in_resumed);
	pacing_release(s);
	note_fini(&s->call.note);
	buf_free(&s->call.out);
	buf_free(&s->refusals);
	if (s->detached)
		exchange_free_copy(s->exchange);
	all->detached -= s->detached;
	free(s);
}

struct exchange *served_call_close(struct served_call *s)
{
	struct calls *all = &s->http->calls;
	struct exchange *x = s->exchange;

	if (s->ops->detaches == NULL || all->detached >= DETACHED_MAX || !s->ops->detaches(&s->call)) {
		served_call_free(s);
		return x;
	}
	s->exchange = exchange_copy(x);
	s->detached = true;
	all->detached++;
	s->call.state = CALL_OPEN;
	buf_free(&s->call.out);
	served_call_set_unwritten(s, false);
	return x;
}
