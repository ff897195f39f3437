#include "worker/http_worker/meters/costs.h"

#include <string.h>
#include <sys/param.h>

#include "common/ipc/hot.h"
#include "common/net/flow.h"
#include "worker/http_worker/access/credential.h"
#include "worker/http_worker/role.h"
#include "worker/kv/txn/txn_walk.h"

struct cost_walk {
	struct ipc *to; /* NULL: only count the parts */
	size_t parts;
	bool answer;
	size_t share; /* of the answer's bytes, for each step */
};

static enum hot_kind hot_kind_of(const struct txn_part *p)
{
	if (p->subject == SUBJECT_LOCKS)
		return HOT_LOCK;
	return p->scope == SCOPE_KEY ? HOT_KEY : p->scope == SCOPE_PREFIX ? HOT_PREFIX : HOT_FROM;
}

static enum err send_step_cost(void *arg, const struct txn_part *p)
{
	struct cost_walk *w = arg;
	struct ipc_cost c = { .kind = (uint8_t)hot_kind_of(p), .name = p->key, .requests = !w->answer };

	/* Guards are left out, so that a conditional put counts once. */
	if (p->access == ACCESS_NONE || p->step == NULL ||
	    (p->subject != SUBJECT_KEYS && p->subject != SUBJECT_LOCKS))
		return p->depth > KV_TXN_DEPTH_MAX ? ERR_TOO_LARGE : ERR_OK;
	c.bytes = w->answer ? w->share : p->key.size + p->step->value.size;
	if (c.name.size > HOT_NAME_BYTES_MAX)
		c.name.size = HOT_NAME_BYTES_MAX;
	w->parts++;
	if (w->to != NULL)
		ipc_send_cost(w->to, &c);
	return ERR_OK;
}

static bool are_keys_measured(const struct flight *f)
{
	return f->call->http->measuring == HOT_CLIENTS_AND_KEYS;
}

/* A client has many connections, so the port is left out. */
static void put_client_address(struct buf *to, const struct source *source)
{
	const char *port;

	source_put(to, source);
	if ((port = strrchr(buf_text(to), ':')) != NULL)
		to->size -= strlen(port);
}

static void send_client_cost(struct ipc *to, const struct flight *f, struct ipc_cost cost)
{
	struct buf address = { 0 };

	if (are_keys_measured(f))
		put_client_address(&address, &f->call->exchange->source);
	cost.kind = HOT_ADDRESS;
	cost.flow = flow_of_address(&f->call->exchange->source.ip);
	cost.name = buf_bytes(&address);
	cost.credential = credential_of(f->call->http, f->call->exchange);
	ipc_send_cost(to, &cost);
	buf_free(&address);
}

void costs_measure(struct ipc *to, const struct flight *f)
{
	ipc_send_measure(to, &(struct ipc_measure){ .id = f->id,
				 .seconds = f->head.wait_ms / 1000,
				 .scope = (uint8_t)f->call->call.note.variant,
				 .credential = credential_of(f->call->http, f->call->exchange) });
}

void costs_of_request(struct ipc *to, const struct flight *f, struct bytes operation)
{
	send_client_cost(to, f, (struct ipc_cost){ .requests = 1, .bytes = operation.size });
	/* A malformed txn counts as far as it goes. */
	if (are_keys_measured(f) &&
	    (f->head.kind == REQUEST_READ || f->head.kind == REQUEST_WRITE || f->head.kind == REQUEST_LOCK))
		(void)txn_walk(operation, send_step_cost, &(struct cost_walk){ .to = to });
}

/* A read is held back until its client has taken the part before it, and that pause is the client's own. */
static struct span time_at_node(const struct flight *f)
{
	const struct instant taken = f->call->pacing.taken;

	return instant_between(taken.ns > f->begun.ns ? taken : f->begun, http_now(f->call->http));
}

void costs_of_answer(struct ipc *to, const struct flight *f, const struct ipc_answer *a)
{
	struct ipc_cost cost = { .bytes = a->result.size, .work_us = a->work_us };
	struct cost_walk count = { 0 };
	struct bytes operation;

	/* A watch, or a waiter for a lock, is meant to take long. */
	if (f->head.kind == REQUEST_READ || f->head.kind == REQUEST_WRITE) {
		cost.answers = 1;
		cost.wait_us = (uint64_t)(time_at_node(f).ns / 1000);
	}
	send_client_cost(to, f, cost);
	/* A write has not kept its keys. */
	if (!are_keys_measured(f) || f->head.kind != REQUEST_READ || f->kept.size == 0)
		return;
	operation = flight_operation(f);
	/* The same txn as in costs_of_request(). */
	(void)txn_walk(operation, send_step_cost, &count);
	if (count.parts > 0)
		(void)txn_walk(operation, send_step_cost,
		    &(struct cost_walk){ .to = to, .answer = true, .share = a->result.size / count.parts });
}

/* Exchanges of one client that follow each other make one message, so that its thousands of streams cost little. */
struct held_walk {
	const struct http *http;
	struct ipc_cost cost;
	struct buf credential;
};

static void send_held_cost(struct held_walk *w)
{
	w->cost.credential = buf_bytes(&w->credential);
	if (w->cost.held_bytes > 0)
		ipc_send_cost(w->http->ipc, &w->cost);
	w->cost.held_bytes = 0;
}

static void add_held_cost(void *arg, const struct exchange *x, size_t bytes)
{
	const uint64_t flow = flow_of_address(&x->source.ip);
	struct held_walk *w = arg;

	if (bytes == 0)
		return;
	if (flow != w->cost.flow || !bytes_equal(credential_of(w->http, x), buf_bytes(&w->credential))) {
		send_held_cost(w);
		w->cost.flow = flow;
		buf_clear(&w->credential);
		buf_append(&w->credential, credential_of(w->http, x));
	}
	w->cost.held_bytes += bytes;
}

/* A call's allotment also covers what it has written, which the server counts. */
static size_t held_by_call(const struct served_call *s)
{
	const struct pacing *p = &s->pacing;

	return MAX(s->call.held + s->call.out.size, p->allotment.bytes - MIN(p->allotment.bytes, p->unsent));
}

void costs_of_memory(struct http *h, uint64_t sample)
{
	struct held_walk w = { .http = h, .cost = { .kind = HOT_ADDRESS, .sample = sample } };

	server_visit_held(h->server, add_held_cost, &w);
	for (const struct served_call *s = TAILQ_FIRST(&h->calls.all); s != NULL; s = TAILQ_NEXT(s, in_all))
		add_held_cost(&w, s->exchange, held_by_call(s));
	send_held_cost(&w);
	buf_free(&w.credential);
}
