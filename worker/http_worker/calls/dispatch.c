#include "worker/http_worker/calls/dispatch.h"

#include <assert.h>

#include "common/report/log.h"
#include "worker/http_worker/access/bearers.h"
#include "worker/http_worker/access/credential.h"
#include "worker/http_worker/access/passwords.h"
#include "worker/http_worker/meters/costs.h"

/* While more bytes than this wait to be sent to the consensus worker, the server begins no further requests. */
#define WAITING_BYTES_MAX limit_size(LIMIT_REQUEST_QUEUE, 0)

struct ipc_answer dispatch_error(const struct http *h, enum err e, enum applied applied, const char *text)
{
	return (struct ipc_answer){ .error = (uint16_t)e,
		.applied = (uint8_t)applied,
		.revision = h->env.node.revision,
		.age_ms = UINT64_MAX,
		.text = bytes_text(text) };
}

bool dispatch_is_open_probe(const struct http *h, const struct match *m)
{
	return match_has(m, ROUTE_PROBE) && h->worker->conf->http_probes == PROBES_OPEN;
}

/* --- sending --- */

/* Returns at least 1, because 0 has another meaning in a request. */
static uint32_t flight_ms_between(struct instant from, struct instant to)
{
	int64_t ms = span_to_ms(instant_between(from, to));

	return ms < 1 ? 1 : (uint32_t)ms;
}

bool dispatch_is_open_to_all(const struct served_call *s)
{
	return dispatch_is_open_probe(s->http, &s->call.match) && !s->call.note.verbose;
}

static uint64_t group_of_flight(const struct flight *f)
{
	struct served_call *s = f->call;

	if (f->head.kind != REQUEST_WATCH || !s->call.many_watches)
		return 0;
	if (s->credit.group == 0)
		s->credit.group = flights_name_group(s->http->flights);
	return s->credit.group;
}

void dispatch_send(struct flight *f, struct bytes token, struct bytes operation)
{
	struct http *h = f->call->http;
	struct instant now = http_now(h), wait_until = instant_add(f->begun, span_ms(f->head.wait_ms));
	struct ipc_request q = f->head;

	if (f->unproven && f->stage == FLIGHT_READY && bearers_hold(f))
		return;
	q.time_ms = flight_ms_between(instant_passed(wait_until, now) ? now : wait_until, f->deadline.due);
	q.spare_ms = (uint32_t)span_to_ms(deadline_spare(f->deadline));
	q.patient = f->deadline.patient;
	q.wait_ms = q.wait_ms > 0 ? flight_ms_between(now, wait_until) : 0;
	q.spared = f->call->call.spared;
	q.open = dispatch_is_open_to_all(f->call);
	q.group = group_of_flight(f);
	/* Only dispatch_begin_watch() gives a flight a position before it is sent. */
	q.begun_at = f->stage == FLIGHT_READY ? f->watch.revision : 0;
	q.credential = f->as_node ? CREDENTIAL_OF_NODE : credential_of_flight(f);
	q.audited = f->audit != NULL || f->signs_in;
	q.again = f->orphaned || flight_has_stream(f) || q.begun_at != 0 || f->call->continues;
	q.token = token;
	q.operation = operation;
	assert(h->here);
	if (q.begun_at != 0)
		ipc_defer_request(h->ipc, &q, span_ms(OPERATION_DEFERRED_MS));
	else
		ipc_send_request(h->ipc, &q);
	if (h->measuring)
		costs_of_request(h->ipc, f, operation);
	flight_enter(f, f->stage == FLIGHT_SUSPENDED ? FLIGHT_RESUMING : FLIGHT_SENT);
	if (ipc_waiting(h->ipc) > WAITING_BYTES_MAX)
		server_pause(h->server, true);
}

bool dispatch_is_once(const struct flight *f)
{
	switch ((enum request_kind)f->head.kind) {
	case REQUEST_READ:
	case REQUEST_STATUS:
	case REQUEST_PROBE:
	case REQUEST_INSPECT:
	case REQUEST_BACKUP:
	case REQUEST_PURGE:
	case REQUEST_DEFRAGMENT:
	case REQUEST_WATCH:
	case REQUEST_LOCK: /* the same lease gets the same token or place */
		return false;
	case REQUEST_WRITE:
	case REQUEST_TRANSFER:
	case REQUEST_CHANGE:
	case REQUEST_HOT: /* a repeated measurement would take twice its time */
		break;
	}
	return true;
}

void dispatch_kept(struct flight *f)
{
	dispatch_send(f, bytes_of(f->kept.data, f->token_bytes), flight_operation(f));
	if (dispatch_is_once(f) && !f->unproven)
		flight_drop_kept(f->call->http->flights, f);
}

void dispatch_withdraw(struct flight *f)
{
	if (flight_is_sent(f))
		ipc_send_cancel(f->call->http->ipc, &(struct ipc_cancel){ .id = f->id });
}

/* --- streams --- */

/* Returns a flight that uses the call's credit, which must have streams. */
static struct flight *find_flowing(const struct served_call *s)
{
	struct flight *f = LIST_FIRST(&s->flights);

	while (f->stage != FLIGHT_STREAMING)
		f = LIST_NEXT(f, in_call);
	return f;
}

static void give_credit(struct served_call *s, uint64_t id, size_t window)
{
	int64_t bytes = credit_grant(&s->credit, window, exchange_unsent(s->exchange) + s->call.out.size);

	if (bytes > 0)
		ipc_send_credit(s->http->ipc, &(struct ipc_credit){ .id = id, .bytes = (uint32_t)bytes });
}

void dispatch_feed(struct served_call *s)
{
	const struct conf *conf = s->http->worker->conf;
	struct flight *f;

	if (s->credit.streams == 0)
		return;
	if (s->credit.group != 0) {
		give_credit(s, s->credit.group, (size_t)conf->http_watch_buffer);
	} else if ((f = find_flowing(s))->head.kind == REQUEST_WATCH) {
		give_credit(s, f->id, (size_t)conf->http_watch_buffer);
	} else {
		give_credit(s, f->id, FLIGHT_WINDOW_BYTES);
		/* While the consensus worker has credit, its next piece is due like any answer. Without credit the stream waits
		 * for the client, and the server decides whether that one is too slow. A watch may be silent for any time. */
		f->deadline = s->credit.owed > 0 ? deadline_after(http_now(s->http), conf->limits_request,
						       DEADLINE_NO_TIMEOUT, false)
						 : deadline_at(INSTANT_NEVER);
	}
}

/* The call has not counted a piece of a watch that it had cancelled, so its group gets that credit back. */
void dispatch_note_late(struct http *h, const struct ipc_answer *a)
{
	if (a->group != 0)
		ipc_send_credit(
		    h->ipc, &(struct ipc_credit){ .id = a->group, .bytes = (uint32_t)a->result.size });
}

static void stop_flowing(struct flight *f)
{
	struct credit *c = &f->call->credit;

	assert(f->stage != FLIGHT_STREAMING || c->streams > 0);
	if (f->stage == FLIGHT_STREAMING && --c->streams == 0 && c->group == 0)
		c->owed = 0;
}

void dispatch_forget_credit(struct http *h)
{
	struct served_call *s;

	TAILQ_FOREACH (s, &h->calls.all, in_all)
		s->credit.owed = 0;
}

void dispatch_mark(struct call *c, uint64_t flight)
{
	struct http *h = ((struct served_call *)c)->http;
	struct flight *f = flights_find(h->flights, flight);

	f->watch.wants_mark = true;
	if (!flight_is_interrupted(f))
		ipc_send_mark(h->ipc, &(struct ipc_mark){ flight });
}

void dispatch_suspend(struct flight *f)
{
	struct http *h = f->call->http;
	struct reader r = reader_of(flight_operation(f));
	struct buf again = { 0 };
	struct kv_watch wants;

	if (f->head.cluster == 0)
		f->head.cluster = h->env.node.cluster;
	kv_watch_get(&r, &wants);
	wants.revision = f->watch.revision;
	wants.part = f->watch.part;
	wants.flags |= WATCH_RESUMED;
	kv_watch_put(&again, &wants);
	flight_drop_kept(h->flights, f);
	flight_keep(h->flights, f, (struct bytes){ 0 }, buf_bytes(&again));
	buf_free(&again);
	/* Workers that die one after the other must not keep the client waiting for ever. */
	if (f->stage == FLIGHT_STREAMING)
		f->deadline = deadline_at(instant_add(http_now(h), h->worker->conf->limits_request));
	stop_flowing(f);
	flight_enter(f, FLIGHT_SUSPENDED);
}

void dispatch_resume(struct flight *f)
{
	flight_enter(f, FLIGHT_STREAMING);
	f->deadline = deadline_at(INSTANT_NEVER);
	f->call->credit.streams++;
	dispatch_feed(f->call);
	if (f->watch.wants_mark)
		dispatch_mark(&f->call->call, f->id);
}

static size_t *count_of_streams(const struct flight *f)
{
	return f->head.kind == REQUEST_WATCH ? &f->call->http->watches : &f->call->http->streams;
}

static void begin_flight_stream(struct flight *f)
{
	flight_enter(f, FLIGHT_STREAMING);
	f->deadline = deadline_at(INSTANT_NEVER);
	f->call->credit.streams++;
	++*count_of_streams(f);
}

void dispatch_begin_watch(struct flight *f, uint64_t revision)
{
	struct call_node *node = &f->call->http->env.node;
	struct reader r = reader_of(flight_operation(f));
	struct kv_watch wants;

	kv_watch_get(&r, &wants);
	f->watch.revision = wants.revision != 0 ? wants.revision : revision;
	if (revision > node->revision)
		node->revision = revision;
	dispatch_kept(f);
	begin_flight_stream(f);
}

static void note_piece(struct flight *f, const struct ipc_answer *a)
{
	struct reader r = reader_of(a->result);
	struct kv_events piece;

	/* The first answer costs no credit. */
	if (flight_has_stream(f))
		credit_spend(&f->call->credit, a->result.size);
	else
		begin_flight_stream(f);
	if (f->head.kind == REQUEST_WATCH && kv_events_get(&r, &piece)) {
		f->watch.revision = piece.revision;
		f->watch.part = piece.part;
		f->watch.wants_mark &= a->requested == 0;
	}
}

/* --- the end of a flight --- */

static bool is_download(const struct flight *f)
{
	return flight_has_stream(f) && f->head.kind != REQUEST_WATCH && f->call->call.begun;
}

static void remove_flight(struct flight *f, bool whole)
{
	struct http *h = f->call->http;

	if (!whole && is_download(f))
		metric_add(h->worker->metrics->http_broken_streams_total, 1);
	assert(!flight_has_stream(f) || *count_of_streams(f) > 0);
	if (flight_has_stream(f))
		--*count_of_streams(f);
	stop_flowing(f);
	if (f->password != NULL)
		passwords_drop(f);
	if (f->jwt.job != NULL)
		bearers_drop(f);
	LIST_REMOVE(f, in_call);
	flights_remove(h->flights, f);
}

void dispatch_note_answer(struct flight *f, const struct ipc_answer *a)
{
	if (a->error == ERR_OK && a->more != 0) {
		note_piece(f, a);
		return;
	}
	if (a->error != ERR_OK && is_download(f)) {
		struct bytes why = a->text.size > 0 ? a->text : bytes_text(err_text((enum err)a->error));

		log_warnx("an answer was interrupted route=%s: %.*s", f->call->call.match.route->pattern,
		    (int)why.size, (const char *)why.data);
	}
	remove_flight(f, a->error == ERR_OK);
}

static void abandon_flight(struct flight *f)
{
	if (!audit_hung_up(f->call->http->audit, f))
		dispatch_withdraw(f);
	remove_flight(f, false);
}

void dispatch_cancel(struct call *c, uint64_t flight)
{
	abandon_flight(flights_find(((struct served_call *)c)->http->flights, flight));
}

void dispatch_abandon(struct served_call *s)
{
	while (!LIST_EMPTY(&s->flights))
		abandon_flight(LIST_FIRST(&s->flights));
	if (s->credit.group != 0)
		ipc_send_cancel(s->http->ipc, &(struct ipc_cancel){ .id = s->credit.group });
	s->credit = (struct credit){ 0 };
}
