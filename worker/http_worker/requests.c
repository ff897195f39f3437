#include "worker/http_worker/requests.h"

#include <stdio.h>

#include "common/log.h"
#include "common/random.h"
#include "config.h"
#include "worker/http_worker/browsers.h"
#include "worker/http_worker/costs.h"
#include "worker/http_worker/credential.h"
#include "worker/http_worker/named_cluster.h"
#include "worker/http_worker/streams.h"
#include "worker/http_worker/watching.h"
#include "worker/tls/access_token.h"

/* While more bytes than this wait to be sent to the consensus worker, the server begins no further requests. */
#define WAITING_BYTES_MAX ((size_t)8 * 1024 * 1024)

/* The limit for all copies of requests that are kept for sending them later or again. Watches and locks each have as much again. */
#define KEPT_BYTES_MAX ((size_t)32 * 1024 * 1024)

#define SWEEP_MS 100

static struct instant http_now(const struct http *h)
{
	return loop_now(h->worker->loop);
}

static struct about about_this(const struct http *h, const struct service *service)
{
	return (struct about){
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
		.audit_stuck = audit_is_stuck(h->audit),
	};
}

/* Counts the response in h->response. Call it before flights_remove(). `a` is NULL if the consensus worker did not
 * answer. */
static void count_response(struct http *h, const struct flight *f, const struct ipc_answer *a)
{
	struct span took = instant_between(f->begun, http_now(h));

	/* The time of a waiter says nothing about this node. */
	if (f->wait_ms > 0) {
		meter_count(h->meter, &f->match, h->response.status);
		return;
	}
	meter_answered(h->meter, &f->match, h->response.status, took);
	if (took.ns >= h->worker->conf->log_slow.ns)
		meter_slow(h->meter, &f->match, h->response.status, took, a, &f->trace, http_now(h));
}

/* `text` explains the error in more detail than err_text(), or is empty. */
static void answer_flight_error(
    struct http *h, struct flight *f, enum err e, enum applied applied, const char *text)
{
	struct exchange *exchange = f->exchange;

	audit_error(h->audit, f, e, applied);
	dialect_refuse(&f->match, &f->note, e, applied, bytes_text(text), h->revision, &h->response);
	count_response(h, f, NULL);
	flights_remove(h->flights, f);
	exchange_answer(exchange, &h->response);
}

/* Returns at least 1, because 0 has another meaning in a request. */
static uint32_t flight_ms_between(struct instant from, struct instant to)
{
	int64_t ms = span_to_ms(instant_between(from, to));

	return ms < 1 ? 1 : (uint32_t)ms;
}

static bool is_open_probe(const struct http *h, const struct match *m)
{
	return match_has(m, ROUTE_PROBE) && h->worker->conf->http_probes == PROBES_OPEN;
}

static void send_flight(struct http *h, struct flight *f, struct bytes token, struct bytes operation)
{
	struct instant now = http_now(h), wait_until = instant_add(f->begun, span_ms(f->wait_ms));
	struct ipc_request q = {
		.id = f->id,
		.kind = (uint8_t)f->kind,
		.level = (uint8_t)f->level,
		.time_ms = flight_ms_between(instant_passed(wait_until, now) ? now : wait_until, f->until),
		.wait_ms = f->wait_ms > 0 ? flight_ms_between(now, wait_until) : 0,
		.min_revision = f->min_revision,
		.cluster = f->cluster,
		.leader_only = f->leader_only,
		.open = is_open_probe(h, &f->match) && !f->note.verbose,
		.foreign_host = f->note.foreign_host,
		.credential = credential_of(f->exchange),
		.audited = f->audit != NULL,
		.again = f->note.orphaned || watching_has(f),
		.token = token,
		.operation = operation,
	};

	ipc_send_request(h->ipc, &q);
	if (h->measuring)
		costs_of_request(h->ipc, f, operation);
	f->sent = true;
	if (ipc_waiting(h->ipc) > WAITING_BYTES_MAX)
		server_pause(h->server, true);
}

/* Returns true for requests that change something. Sent a second time, they could take effect twice. */
static bool is_sent_once(const struct flight *f)
{
	switch (f->kind) {
	case REQUEST_READ:
	case REQUEST_STATUS:
	case REQUEST_PROBE:
	case REQUEST_INSPECT:
	case REQUEST_BACKUP:
	case REQUEST_WATCH:
	case REQUEST_LOCK: /* the same lease gets the same token or place */
		return false;
	case REQUEST_WRITE:
	case REQUEST_TRANSFER:
	case REQUEST_CHANGE:
	case REQUEST_HOT: /* it would take twice its time */
		break;
	}
	return true;
}

static void send_kept(struct http *h, struct flight *f)
{
	struct bytes kept = buf_bytes(&f->kept);

	send_flight(h, f, bytes_of(kept.data, f->token_bytes),
	    bytes_of(kept.data + f->token_bytes, kept.size - f->token_bytes));
	if (is_sent_once(f))
		flight_drop_kept(h->flights, f);
}

static struct flight *add_flight(
    struct http *h, struct exchange *x, const struct match *m, struct operation *op, uint64_t cluster)
{
	uint64_t most = (uint64_t)span_to_ms(h->worker->conf->limits_request);
	uint64_t time_ms = op->time_ms != 0 && op->time_ms < most ? op->time_ms : most;
	struct flight *f = flights_add(h->flights);

	f->exchange = x;
	f->match = *m;
	f->note = op->note;
	op->note = (struct note){ 0 };
	f->kind = op->kind;
	f->level = op->level;
	f->min_revision = op->min_revision;
	f->cluster = cluster;
	f->leader_only = op->leader_only;
	f->begun = http_now(h);
	f->until = instant_add(f->begun, span_ms((int64_t)time_ms + op->wait_ms));
	f->wait_ms = op->wait_ms;
	/* A waiter that has closed its connection must leave the line before it gets the lock. */
	x->endless = f->wait_ms > 0 && f->kind != REQUEST_HOT;
	x->tag = f->id;
	if (flights_count(h->flights) == 1)
		loop_timer_set(h->sweep, instant_add(http_now(h), span_ms(SWEEP_MS)));
	return f;
}

static void refuse_to_keep(struct http *h, struct flight *f, size_t bytes)
{
	char text[192];

	snprintf(text, sizeof(text),
	    "%zu bytes of requests are waiting for the consensus worker, and this one has %zu, the limit is "
	    "%zu; repeat it later",
	    flights_kept(h->flights, f->kind), bytes, KEPT_BYTES_MAX);
	answer_flight_error(h, f, ERR_BUSY, APPLIED_NO, text);
}

static void dismiss_waiter(struct http *h, struct flight *f)
{
	answer_flight_error(h, f, ERR_RESTARTED, f->sent ? APPLIED_UNKNOWN : APPLIED_NO,
	    f->kind == REQUEST_LOCK ? "this HTTP worker is stopping; ask for the lock again"
				    : "this HTTP worker is stopping; ask again");
}

/* Returns true if it has answered. A ban also covers valid tokens, or guessing could go on. */
static bool refuse_at_entry(struct http *h, struct flight *f, struct bytes operation)
{
	bool auditable = audit_begin(h->audit, f, operation);

	if (f->exchange->authorization.given && (!is_open_probe(h, &f->match) || f->note.verbose))
		f->note.retry_s = guesses_ban_s(&h->guesses, &f->exchange->source, http_now(h));
	if (f->note.retry_s > 0) {
		metric_add(h->worker->metrics->limited_by_failures_total, 1);
		answer_flight_error(h, f, ERR_LIMITED, APPLIED_NO,
		    "too many invalid tokens came from this address ([limits] address_failures); repeat it "
		    "later");
		return true;
	}
	if (!auditable) {
		metric_add(h->worker->metrics->audit_refusals_total, 1);
		answer_flight_error(h, f, ERR_UNAUDITED, APPLIED_NO, "");
	}
	return !auditable;
}

/* Keeps a copy of a read, so that it can be sent again to a new consensus worker. A write is kept only until it is
 * sent. */
static void submit_request(struct http *h, struct flight *f, const struct request *q, struct operation *op)
{
	struct bytes txn = buf_bytes(&op->txn);

	f->head_only = q->method == METHOD_HEAD;
	trace_read(q, &f->trace);
	if (f->kind == REQUEST_LOCK)
		op->random = random_secret();
	if (refuse_at_entry(h, f, txn))
		return;
	if (h->stopping && f->wait_ms > 0)
		dismiss_waiter(h, f);
	else if (h->here && is_sent_once(f))
		send_flight(h, f, op->token, txn);
	else if (flights_kept(h->flights, f->kind) + op->token.size + txn.size > KEPT_BYTES_MAX)
		refuse_to_keep(h, f, op->token.size + txn.size);
	else {
		flight_keep(h->flights, f, op->token, txn);
		if (h->here)
			send_kept(h, f);
	}
}

/* --- handlers of the server --- */

static struct match find_route(const struct http *h, const struct exchange *x, const struct request *q)
{
	return route_find(x->service->dialects, h->operation.spoken, q->method, q->path);
}

/* Only the consensus worker knows the principals. So a protected probe asks it for the status, just to be judged. */
static bool is_local(const struct http *h, const struct match *m)
{
	return match_has(m, ROUTE_LOCAL) && (!match_has(m, ROUTE_PROBE) || is_open_probe(h, m));
}

static enum err parse_operation(const struct match *m, const struct request *q, struct operation *op)
{
	char *token = match_has(m, ROUTE_TOKEN) ? access_token_new(op->new_digest.bytes) : NULL;
	enum err e = dialect_parse(m, q, op);

	op->note.new_token = token;
	return e;
}

size_t request_body_max(void *arg, const struct exchange *x, const struct request *q, const char **option)
{
	struct http *h = arg;
	struct match m = find_route(h, x, q);

	return route_body_max(&m, &h->limits, option);
}

/* Routes that this process answers by itself, such as /livez, must not wait for the consensus worker. */
bool request_passes(void *arg, const struct exchange *x, const struct request *q)
{
	struct http *h = arg;
	struct match m = find_route(h, x, q);

	return is_local(h, &m);
}

void request_begin(void *arg, struct exchange *x, const struct request *q)
{
	struct http *h = arg;
	struct about about = about_this(h, x->service);
	struct match m = find_route(h, x, q);
	struct operation *op = &h->operation;
	uint64_t cluster = 0;
	enum err e;

	browsers_share(h->worker->conf, q, &x->head);
	if (browsers_preflight(h->worker->conf, q, &h->response)) {
		meter_count(h->meter, &m, h->response.status);
		exchange_answer(x, &h->response);
		return;
	}
	op->credential = credential_of(x);
	if ((e = parse_operation(&m, q, op)) == ERR_OK && (e = named_cluster_take(q, op, &cluster)) == ERR_OK)
		e = browsers_check(h->worker->conf, x, q, op);
	if (e == ERR_OK && !is_local(h, &m)) {
		submit_request(h, add_flight(h, x, &m, op, cluster), q, op);
		return;
	}
	if (e == ERR_OK && cluster != 0 && h->cluster != 0 && cluster != h->cluster)
		e = ERR_OTHER_CLUSTER;
	if (e == ERR_OK)
		dialect_render_local(&m, &op->note, h->revision, &about, &h->response);
	else
		dialect_refuse(&m, &op->note, e, APPLIED_NO, buf_bytes(&op->why), h->revision, &h->response);
	audit_turned_away(h->audit, x, &m, op, e);
	meter_answered(h->meter, &m, h->response.status, span_ms(0));
	exchange_answer(x, &h->response);
}

static void cancel(struct http *h, const struct flight *f)
{
	ipc_send_cancel(h->ipc, &(struct ipc_cancel){ .id = f->id });
}

void request_gone(void *arg, uint64_t tag)
{
	struct http *h = arg;
	/* Never NULL: requests without a flight are answered before request_begin() returns. */
	struct flight *f = flights_find(h->flights, tag);

	if (watching_has(f)) {
		watching_drop(h, f);
		return;
	}
	if (!audit_hung_up(h->audit, f) && f->sent)
		cancel(h, f);
	if (f->stream.begun)
		stream_drop(h, f);
	else
		flights_remove(h->flights, f);
}

void request_flows(void *arg, uint64_t tag)
{
	struct http *h = arg;
	struct flight *f = flights_find(h->flights, tag);

	if (watching_has(f))
		watching_feed(h, f);
	else
		stream_feed(h, f);
}

void request_refuse(void *arg, const struct exchange *x, const struct request *q, enum err e,
    struct bytes why, struct response *out)
{
	struct http *h = arg;
	struct match m = find_route(h, x, q);
	struct note note = { .write = match_is_write(&m, q->method) };

	dialect_refuse(&m, &note, e, APPLIED_NO, why, h->revision, out);
	browsers_share(h->worker->conf, q, &out->head);
	audit_turned_away(h->audit, x, &m, NULL, e);
	meter_count(h->meter, &m, out->status);
}

/* --- handlers of the connection to the consensus worker --- */

/* Takes the first answer to a request, which is the only one unless the request is answered by a stream. */
static void take_answer(struct http *h, struct flight *f, const struct ipc_answer *a)
{
	struct exchange *exchange = f->exchange;
	struct about about = about_this(h, exchange->service);

	f->note.retry_s = a->retry_s;
	dialect_render(&f->match, f->kind, &f->note, a, &about, &h->response);
	count_response(h, f, a);
	if (h->response.stream && !f->head_only) {
		stream_begin(h, f);
		return;
	}
	/* The client gets no stream, for example because its method is HEAD. */
	if (a->more != 0)
		cancel(h, f);
	/* Free the slot first: exchange_answer() may begin the connection's next request, which needs one. */
	flights_remove(h->flights, f);
	exchange_answer(exchange, &h->response);
}

/* Counts an invalid token. Returns true if its answer has to wait. */
static bool delay_guess(struct http *h, struct flight *f, const struct ipc_answer *a)
{
	struct span delay;

	if (a->error != ERR_UNAUTHENTICATED || a->text.size > 0)
		return false;
	metric_add(h->worker->metrics->invalid_tokens_total, 1);
	if ((delay = guesses_fail(&h->guesses, &f->exchange->source, http_now(h))).ns == 0)
		return false;
	flight_drop_kept(h->flights, f);
	f->sent = false;
	f->delayed = true;
	f->until = instant_add(http_now(h), delay);
	/* The delay must not count as a slow request. */
	f->begun = instant_add(f->begun, delay);
	return true;
}

static void on_cluster(void *arg, const struct ipc_cluster *m)
{
	named_cluster_set(arg, m->cluster);
}

static void on_caller(void *arg, const struct ipc_caller *m)
{
	struct http *h = arg;

	audit_caller(h->audit, flights_find(h->flights, m->id), m);
}

static void on_measuring(void *arg, const struct ipc_measuring *m)
{
	struct http *h = arg;

	h->measuring = m->on != 0;
}

static void on_measured(void *arg, const struct ipc_measured *m)
{
	struct http *h = arg;
	struct flight *f = flights_find(h->flights, m->id);

	if (f != NULL)
		take_answer(h, f, &(struct ipc_answer){ .revision = h->revision, .result = m->report });
}

static void on_answer(void *arg, const struct ipc_answer *a)
{
	struct http *h = arg;
	struct flight *f = flights_find(h->flights, a->id);

	/* Late answers count too: the consensus worker has charged them. */
	h->received += a->result.size;
	audit_answer(h->audit, f, a);
	if (f == NULL)
		return;
	if (h->measuring)
		costs_of_answer(h->ipc, f, a->result.size);
	if (a->revision > h->revision)
		h->revision = a->revision;
	if (watching_has(f) || (f->kind == REQUEST_WATCH && a->error == ERR_OK && !f->head_only))
		watching_take(h, f, a);
	else if (f->stream.begun)
		stream_take(h, f, a);
	else if (f->kind == REQUEST_HOT && a->error == ERR_OK)
		ipc_send_measure(
		    h->ipc, &(struct ipc_measure){ f->id, f->wait_ms / 1000, credential_of(f->exchange) });
	else if (!delay_guess(h, f, a))
		take_answer(h, f, a);
}

static void on_consensus_here(void *arg, uint64_t generation)
{
	struct http *h = arg;
	struct flight *f;
	size_t at = 0;

	log_info("the consensus worker is there generation=%llu waiting=%zu", (unsigned long long)generation,
	    flights_count(h->flights));
	h->here = true;
	h->measuring = false;
	/* A new consensus worker counts what it sends from zero. */
	h->received = 0;
	h->told = (struct ipc_holds){ 0 };
	while ((f = flights_next(h->flights, &at)) != NULL)
		if (!f->sent && !f->delayed)
			send_kept(h, f);
}

static void on_consensus_gone(void *arg)
{
	struct http *h = arg;
	struct flight *f;
	size_t at = 0, lost = 0;

	/* Set this first: answering a client may begin its next request, which must wait for the successor. */
	h->here = false;
	while ((f = flights_next(h->flights, &at)) != NULL) {
		if (watching_has(f))
			watching_suspend(h, f);
		else if (f->stream.begun)
			stream_break(h, f, "the consensus worker is gone");
		else if (f->sent && is_sent_once(f)) {
			answer_flight_error(h, f, ERR_RESTARTED, APPLIED_UNKNOWN, "");
			lost++;
		} else {
			f->note.orphaned |= f->sent;
			f->sent = false;
		}
	}
	audit_give_up(h->audit);
	log_warnx("the consensus worker is gone unknown=%zu waiting=%zu", lost, flights_count(h->flights));
	/* The messages that the server was paused for were dropped with the connection. */
	server_pause(h->server, false);
}

/* The consensus worker is about to stop. It still answers the requests that it has. New ones wait for its successor. */
static void on_pause(void *arg, const struct ipc_pause *m)
{
	struct http *h = arg;

	(void)m;
	h->here = false;
	ipc_send_paused(h->ipc, &(struct ipc_paused){});
}

static void on_requests_drained(void *arg)
{
	struct http *h = arg;

	server_pause(h->server, false);
}

const struct ipc_handlers requests_ipc_handlers = {
	.answer = on_answer,
	.caller = on_caller,
	.cluster = on_cluster,
	.measuring = on_measuring,
	.measured = on_measured,
	.pause = on_pause,
	.here = on_consensus_here,
	.gone = on_consensus_gone,
	.drained = on_requests_drained,
};

static void expire_flight(struct http *h, struct flight *f)
{
	if (f->sent)
		cancel(h, f);
	if (f->stream.begun)
		stream_break(h, f, "the next piece did not come in time");
	else if (f->delayed)
		take_answer(
		    h, f, &(struct ipc_answer){ .error = ERR_UNAUTHENTICATED, .revision = h->revision });
	else if (f->sent)
		answer_flight_error(h, f, ERR_TIMEOUT, APPLIED_UNKNOWN, "");
	else
		answer_flight_error(h, f, ERR_STARTING, APPLIED_NO, "");
}

static void sweep_flights(void *arg)
{
	struct http *h = arg;
	struct flight *f;
	size_t at = 0;

	while ((f = flights_next(h->flights, &at)) != NULL) {
		struct span slack = span_ms(f->sent ? REQUESTS_SLACK_MS : 0);

		if (watching_has(f))
			watching_look_after(h, f);
		else if (instant_passed(instant_add(f->until, slack), http_now(h)))
			expire_flight(h, f);
	}
	if (flights_count(h->flights) > 0)
		loop_timer_set(h->sweep, instant_add(http_now(h), span_ms(SWEEP_MS)));
}

void requests_start(struct http *h)
{
	h->sweep = loop_timer_new(h->worker->loop, sweep_flights, h);
	h->operation.random = random_secret();
}

void requests_stop(struct http *h)
{
	struct flight *f;
	size_t at = 0;

	h->stopping = true;
	watching_stop(h);
	while ((f = flights_next(h->flights, &at)) != NULL) {
		if (f->wait_ms == 0)
			continue;
		if (f->sent)
			cancel(h, f);
		dismiss_waiter(h, f);
	}
}
