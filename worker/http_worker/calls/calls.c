#include "worker/http_worker/calls/calls.h"

#include "common/net/flow.h"
#include "config.h"
#include "worker/http_worker/access/bearers.h"
#include "worker/http_worker/calls/admission.h"
#include "worker/http_worker/calls/dispatch.h"
#include "worker/http_worker/calls/served_call.h"
#include "worker/http_worker/calls/writing.h"
#include "worker/http_worker/meters/grpc_meter.h"

/* This much of an endless body is worth a write of its own. */
#define COLLECTED_BYTES_MAX ((size_t)32 * 1024)
/* A smaller answer costs no more than its connection does, and must pass whatever others hold. */
#define HELD_FREE_BYTES ((size_t)16 * 1024)

struct about calls_about(const struct http *h, const struct service *service)
{
	struct about about = {
		.version = PACKAGE_VERSION,
		.build = "a C compiler of version " __VERSION__,
		.uptime_ms = (uint64_t)span_to_ms(instant_between(h->worker->started, http_now(h))),
		.board = h->worker->board,
		.words = meter_words(h->meter),
		.dialects = service->dialects,
		.spoken = h->operation.spoken,
		.exposure = h->exposure,
		.conf_report = &h->worker->conf_report,
		.log_tail = h->worker->log_tail,
		.etcd_probes = h->worker->conf->etcd_probes,
		.audit_stuck = audit_is_stuck(h->audit),
	};

	bearers_describe(h->bearers, &about);
	return about;
}

/* --- after a function of the route --- */

/* `a` is the answer that refuses, or NULL if this worker does. */
static void log_refused_call(const struct served_call *s, enum limit which, const struct ipc_answer *a)
{
	if (which != LIMIT_NONE)
		meter_refused(s->http->meter, &s->call.match, which,
		    a != NULL && a->flow != FLOW_NONE ? a->flow : s->pacing.flow,
		    a != NULL ? a->principal : (struct bytes){ 0 }, http_now(s->http));
}

static void deliver_refusals(struct served_call *s)
{
	/* The route may start further flights, which may be refused too. */
	for (size_t at = 0; at < s->refusals.size && s->call.state == CALL_OPEN;
	    at += sizeof(struct refusal)) {
		struct refusal r;
		struct ipc_answer a;

		memcpy(&r, s->refusals.data + at, sizeof(r));
		a = dispatch_error(s->http, r.error, APPLIED_NO, r.text);
		a.retry_s = r.retry_s;
		log_refused_call(s, r.limit, NULL);
		s->ops->answer(&s->call, &(struct call_answer){ r.tag, r.kind, &a, .is_refusal = true });
	}
	buf_clear(&s->refusals);
}

static void note_spared(const struct served_call *s)
{
	s->http->calls.spared = kv_older_revision(s->http->calls.spared, s->call.spared);
}

/* Does what the route has asked for. `a` is the answer that the route has just had, or NULL. */
static void settle_call(struct served_call *s, const struct ipc_answer *a)
{
	struct call *c = &s->call;

	deliver_refusals(s);
	if (s->detached && c->state != CALL_OPEN) {
		served_call_free(s);
		return;
	}
	if (c->state == CALL_OPEN) {
		note_spared(s);
		pacing_advance(s);
	}
	if (s->streamed || c->stays > 0 || s->seat != NULL)
		seats_update(&s->http->calls.seats, s, a);
	if (s->endless != c->endless)
		s->exchange->endless = c->endless;
	s->endless = c->endless;
	if (s->input_held != c->input_waits && s->exchange->streamed)
		exchange_hold(s->exchange, c->input_waits);
	s->input_held = c->input_waits;
	switch (c->state) {
	case CALL_OPEN:
		if (c->out.size == 0)
			dispatch_feed(s);
		/* The head does not wait: a client that shuts its sending side later in this turn is dropped. */
		else if (c->endless && c->begun && c->out.size < COLLECTED_BYTES_MAX)
			served_call_set_unwritten(s, true);
		else
			writing_send_collected(s, a);
		break;
	case CALL_BEGUN:
		c->state = CALL_OPEN;
		if (writing_send_head(s, a))
			dispatch_feed(s);
		break;
	case CALL_ANSWERED:
		writing_send_whole(s, a);
		break;
	case CALL_FINISHED:
		writing_send_rest(s, a);
		break;
	case CALL_BROKEN:
		exchange_break(served_call_close(s));
		break;
	}
}

/* Returns what the route's functions get. */
static struct call *enter_call(struct served_call *s)
{
	if (s->call.endless && s->call.begun)
		s->call.unsent = exchange_unsent(s->exchange);
	return &s->call;
}

/* --- events --- */

void calls_begin(
    struct http *h, struct exchange *x, const struct match *m, const struct request *q, uint64_t cluster)
{
	struct served_call *s = served_call_open(h, x, m, q, cluster);

	s->ops->begin(&s->call, q);
	if (s->streamed && !x->streamed && s->call.state == CALL_OPEN)
		s->ops->input(&s->call, q->body, true);
	settle_call(s, NULL);
}

void calls_adopt(struct http *h, struct exchange *x, const struct request *q, const struct begun_call *begun)
{
	struct served_call *s = served_call_open(h, x, &begun->call.match, q, 0);

	note_fini(&s->call.note);
	s->call = begun->call;
	s->call.env = &h->env;
	if (begun->asks)
		h->env.ask(&s->call, begun->tag);
	settle_call(s, NULL);
}

void calls_answer(struct http *h, struct flight *f, const struct ipc_answer *a)
{
	struct served_call *s = f->call;
	struct call_answer given = { f->tag, f->head.kind, a,
		.by_login = f->login != LOGIN_UNKNOWN || f->jwt.credential != NULL };
	struct audit_entry *line = audit_hold(f);

	if (!flight_has_stream(f))
		s->answered = http_now(h);
	log_refused_call(s, (enum limit)a->refused_by, a);
	s->call.note.orphaned = f->orphaned;
	s->continues = !s->streamed && a->error == ERR_OK;
	pacing_count_work(f, 0);
	dispatch_note_answer(f, a);
	s->ops->answer(enter_call(s), &given);
	audit_release(h->audit, line, s->call.refusal);
	settle_call(s, a);
}

static struct served_call *call_of_tag(uint64_t tag)
{
	return (struct served_call *)(uintptr_t)tag; /* NOLINT(performance-no-int-to-ptr) */
}

void calls_input(uint64_t tag, struct bytes more, bool last)
{
	struct served_call *s = call_of_tag(tag);

	if (s->call.state != CALL_OPEN)
		return;
	grpc_meter_bytes(s, more.size, 0);
	s->ops->input(enter_call(s), more, last);
	settle_call(s, NULL);
}

static void flow_call(struct served_call *s)
{
	if (s->call.state == CALL_OPEN && s->ops->flows != NULL && !s->call.has_more)
		s->ops->flows(enter_call(s));
	settle_call(s, NULL);
}

void calls_flow(uint64_t tag)
{
	flow_call(call_of_tag(tag));
}

/* A slice may take some milliseconds to encode, so one is enough for a turn of the loop. */
void calls_resume(struct http *h)
{
	struct served_call *s;

	memory_pool_grant(&h->responses);
	memory_pool_grant(&h->excess);
	memory_pool_grant(&h->buffers);
	/* NOLINTNEXTLINE(clang-analyzer-unix.Malloc): a call that is freed has left the list */
	if ((s = TAILQ_FIRST(&h->calls.resumed)) != NULL) {
		TAILQ_REMOVE(&h->calls.resumed, s, in_resumed);
		s->resumed = s->call.has_more = false;
		s->pacing.promised = 0;
		flow_call(s);
	}
}

void calls_drop(uint64_t tag)
{
	served_call_close(call_of_tag(tag));
}

static void visit_open_calls(struct http *h, void (*visit)(struct served_call *s))
{
	for (struct served_call *s = TAILQ_FIRST(&h->calls.all); s != NULL; s = h->calls.next) {
		h->calls.next = TAILQ_NEXT(s, in_all);
		if (s->call.state == CALL_OPEN)
			visit(s);
	}
}

static void fail_for_room(struct served_call *s)
{
	struct http *h = s->http;
	struct flight *f = flights_find(h->flights, s->pacing.flight);
	char text[256];
	struct ipc_answer a;

	if (s->pacing.flight == 0 || f == NULL) {
		log_refused_call(s, pacing_limit(s), NULL);
		s->call.state = CALL_BROKEN;
		settle_call(s, NULL);
		return;
	}
	pacing_explain(s, text, sizeof(text));
	a = dispatch_error(h, ERR_BUSY, APPLIED_NO, text);
	a.refused_by = (uint8_t)pacing_limit(s);
	s->pacing.flight = 0;
	audit_error(h->audit, f, ERR_BUSY, APPLIED_NO);
	calls_answer(h, f, &a);
}

static void tick_call(struct served_call *s)
{
	const struct call *c = &s->call;
	size_t held = c->held;

	if (pacing_expire(s)) {
		fail_for_room(s);
		return;
	}
	if (s->ops->tick == NULL)
		return;
	s->ops->tick(enter_call(s));
	if (c->state != CALL_OPEN || c->out.size > 0 || s->refusals.size > 0 || c->held != held ||
	    c->has_more || s->pacing.flight != 0)
		settle_call(s, NULL);
}

void calls_flush(struct http *h)
{
	/* NOLINTBEGIN(clang-analyzer-unix.Malloc): a call that is freed has left the lists */
	while (!TAILQ_EMPTY(&h->calls.woken) || !TAILQ_EMPTY(&h->calls.unwritten)) {
		struct served_call *s = TAILQ_FIRST(&h->calls.woken);

		if (s == NULL) {
			writing_send_collected(TAILQ_FIRST(&h->calls.unwritten), NULL);
			continue;
		}
		served_call_set_woken(s, false);
		if (s->call.state == CALL_OPEN)
			tick_call(s);
	}
	/* NOLINTEND(clang-analyzer-unix.Malloc) */
}

static void sweep_call(struct served_call *s)
{
	note_spared(s);
	tick_call(s);
}

void calls_tick(struct http *h)
{
	calls_resume(h);
	h->calls.spared = 0;
	visit_open_calls(h, sweep_call);
}

static void stop_call(struct served_call *s)
{
	if (s->ops->stop == NULL)
		return;
	s->ops->stop(enter_call(s));
	/* A client that does not read must not hold up the stop. It resumes after the last event that it has got. */
	if (s->call.state == CALL_FINISHED && s->call.unsent > 0)
		s->call.state = CALL_BROKEN;
	settle_call(s, NULL);
}

void calls_stop(struct http *h)
{
	visit_open_calls(h, stop_call);
}

size_t calls_displace(struct http *h)
{
	struct served_call *s;
	size_t count = 0;

	while ((s = seats_next_displaced(&h->calls.seats, http_now(h))) != NULL) {
		/* A query may give way twice, and counts once. */
		count += !(s->call.hurried && s->call.displaced);
		if (s->call.state == CALL_OPEN)
			stop_call(s);
	}
	return count;
}

/* --- the environment --- */

static struct instant now_for_call(const struct call *c)
{
	return http_now(((const struct served_call *)c)->http);
}

static struct about about_for_call(const struct call *c)
{
	const struct served_call *s = (const struct served_call *)c;
	struct about about = calls_about(s->http, s->exchange->service);

	about.bearer = blob_bytes(s->exchange->bearer);
	return about;
}

static void wake_served_call(struct call *other)
{
	served_call_set_woken((struct served_call *)other, true);
}

void calls_init(struct http *h)
{
	TAILQ_INIT(&h->calls.all);
	TAILQ_INIT(&h->calls.unwritten);
	TAILQ_INIT(&h->calls.woken);
	TAILQ_INIT(&h->calls.resumed);
	h->env = (struct call_env){
		.node.revision = 1,
		.operation = &h->operation,
		.response = &h->response,
		.held_free = HELD_FREE_BYTES,
		.ask = admission_ask,
		.cancel = pacing_cancel,
		.mark = dispatch_mark,
		.wake = wake_served_call,
		.reserve = pacing_reserve,
		.room = pacing_room,
		.now = now_for_call,
		.about = about_for_call,
	};
}
