#include "worker/http_worker/calls/admission.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "common/net/flow.h"
#include "common/random.h"
#include "worker/http_worker/access/credential.h"
#include "worker/http_worker/access/passwords.h"
#include "worker/http_worker/calls/dispatch.h"

/* An operation has about this many copies while its flight waits: the route's, the kept one, and the one in the queue to the
 * consensus worker. Beyond the size below, its body has had room among the large ones. */
#define OPERATION_COPIES 3
#define OPERATION_BYTES_COUNTED ((size_t)48 * 1024)

static struct deadline deadline_of_operation(const struct http *h, const struct operation *op)
{
	const struct deadline d = deadline_after(http_now(h), h->worker->conf->limits_request,
	    op->time_ms != 0 ? span_ms((int64_t)MIN(op->time_ms, UINT32_MAX)) : DEADLINE_NO_TIMEOUT,
	    op->patient && (op->kind == REQUEST_READ || op->kind == REQUEST_WRITE));

	return op->wait_ms > 0 ? deadline_at(instant_add(d.due, span_ms(op->wait_ms))) : d;
}

static void describe_flight(struct flight *f, struct served_call *s, const struct operation *op)
{
	f->call = s;
	f->head = (struct ipc_request){
		.id = f->id,
		.kind = (uint8_t)op->kind,
		.level = (uint8_t)op->level,
		.wait_ms = op->wait_ms,
		.min_revision = op->min_revision,
		.cluster = s->cluster,
		.leader_only = op->leader_only,
		.as_bolt = op->as_bolt,
		.foreign_host = s->call.note.foreign_host,
		.flow = flow_of_address(&s->exchange->source.ip),
	};
	f->signs_in = op->signs_in;
	f->login_rule = op->login_rule;
	f->unproven = !credential_check_flight(f);
	f->as_node = op->as_node;
	f->may_refuse = op->may_refuse;
	f->begun = http_now(s->http);
	f->deadline = deadline_of_operation(s->http, op);
}

static bool is_kept(const struct flight *f, const struct operation *op)
{
	return !f->call->http->here || !dispatch_is_once(f) || op->has_plain || f->unproven;
}

/* Returns ERR_OK, or else the error of the refusal, whose other fields it may set. */
static enum err judge_flight(struct flight *f, const struct operation *op, struct refusal *r)
{
	struct http *h = f->call->http;
	const struct exchange *x = f->call->exchange;
	bool auditable = audit_begin(h->audit, f, buf_bytes(&op->txn));
	size_t bytes = op->token.size + op->txn.size;

	/* A ban also covers valid tokens, or guessing could go on. */
	if (x->authorization.given && !dispatch_is_open_to_all(f->call) &&
	    (r->retry_s = guesses_ban_s(&h->guesses, &x->source, http_now(h))) > 0) {
		metric_add(h->worker->metrics->limited_by_failures_total, 1);
		snprintf(r->text, sizeof(r->text),
		    "too many invalid tokens came from this address ([limits] address_failures); repeat it "
		    "later");
		r->limit = LIMIT_ADDRESS_FAILURES;
		return ERR_LIMITED;
	}
	if (!auditable) {
		metric_add(h->worker->metrics->audit_refusals_total, 1);
		r->limit = LIMIT_AUDIT_LOG;
		return ERR_UNAUDITED;
	}
	if (h->env.node.stopping && f->head.wait_ms > 0) {
		snprintf(r->text, sizeof(r->text), "%s", flight_dismissal(f));
		return ERR_RESTARTED;
	}
	if (f->stage == FLIGHT_VACANT)
		snprintf(r->text, sizeof(r->text),
		    "%zu requests and watches are in flight at this HTTP worker, the limit; repeat it later",
		    flights_count(h->flights));
	else if (is_kept(f, op) && !flight_may_keep(h->flights, f, bytes))
		snprintf(r->text, sizeof(r->text),
		    "%zu bytes of requests are waiting for the consensus worker, and this one has %zu, the "
		    "limit is %zu; repeat it later",
		    flights_kept(h->flights, f->head.kind), bytes,
		    (size_t)limit_size(flights_kept_limit(f->head.kind), 0));
	else
		return ERR_OK;
	r->limit = f->stage == FLIGHT_VACANT ? LIMIT_FLIGHTS : flights_kept_limit(f->head.kind);
	return ERR_BUSY;
}

/* Returns true if the flight may start. */
static bool admit_flight(struct flight *f, struct served_call *s, void *tag)
{
	const struct operation *op = &s->http->operation;
	struct refusal r = { .tag = tag, .kind = op->kind };

	describe_flight(f, s, op);
	if ((r.error = judge_flight(f, op, &r)) == ERR_OK)
		return true;
	audit_error(s->http->audit, f, r.error, APPLIED_NO);
	buf_append(&s->refusals, bytes_of(&r, sizeof(r)));
	return false;
}

static void prepare_call(struct served_call *s, struct operation *op)
{
	if (op->signs_in) {
		s->signs_in = true;
		exchange_forget_token(s->exchange);
		s->exchange->authorization = authorization_of_token(op->password);
	}
	if (op->kind == REQUEST_LOCK || op->kind == REQUEST_CHANGE)
		op->random = random_secret();
	/* A defragmentation waits for this node's own work, so its time counts. */
	s->call.waits |= op->wait_ms > 0 && op->kind != REQUEST_DEFRAGMENT;
	/* A waiter that has closed its connection must leave the line before it gets the lock. */
	s->exchange->endless |= op->wait_ms > 0 && op->kind != REQUEST_HOT;
}

/* Returns the node's revision if the consensus worker would neither refuse the watch nor have to name its caller, and otherwise 0. */
static uint64_t revision_for_beginning(const struct flight *f)
{
	const struct http *h = f->call->http;
	const struct conf *conf = h->worker->conf;

	if (!h->here || h->env.node.leaderless || f->audit != NULL || f->unproven || f->head.cluster != 0 ||
	    f->head.foreign_host || conf->limits_principal_requests != 0 || conf->limits_principal_bytes != 0)
		return 0;
	return atomic_load_explicit(h->watch_revision, memory_order_acquire);
}

uint64_t admission_ask(struct call *c, void *tag)
{
	struct served_call *s = (struct served_call *)c;
	struct http *h = s->http;
	struct operation *op = &h->operation;
	/* Watches and waiters stay for long, so they must leave room for other requests. */
	bool stays = op->kind == REQUEST_WATCH || op->wait_ms > 0;
	struct flight *f =
	    flights_add(h->flights, stays ? HTTP_FLIGHTS_SPARE : 0, flow_of_address(&s->exchange->source.ip));

	prepare_call(s, op);
	if (f == NULL) {
		struct flight unused = { 0 }; /* for the audit log */

		admit_flight(&unused, s, tag);
		free(unused.audit);
		return 0;
	}
	if (!admit_flight(f, s, tag)) {
		flights_remove(h->flights, f);
		return 0;
	}
	f->tag = tag;
	LIST_INSERT_HEAD(&s->flights, f, in_call);
	if (is_kept(f, op))
		flight_keep(h->flights, f, op->token, buf_bytes(&op->txn));
	if (op->may_begin && (op->begun_with = revision_for_beginning(f)) != 0) {
		dispatch_begin_watch(f, op->begun_with);
		return f->id;
	}
	if (op->wait_ms == 0)
		pacing_count_work(
		    f, CALL_BYTES + OPERATION_COPIES * MIN(op->txn.size, OPERATION_BYTES_COUNTED));
	if (op->has_plain)
		passwords_take(f, op, dispatch_kept);
	pacing_hold_back(f);
	if (f->stage == FLIGHT_READY && h->here)
		dispatch_send(f, op->token, buf_bytes(&op->txn));
	return f->id;
}
