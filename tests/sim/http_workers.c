#include "tests/sim/http_workers.h"

#include <stdlib.h>

#include "tests/sim/grpc_calls.h"
#include "tests/sim/sim_loop.h"
#include "tests/sim/universe.h"
#include "worker/http_worker/calls/answers.h"
#include "worker/replica/base/answer_streams.h"

#define PAGE_KEYS_MOST 4

/* Its bytes are in the two blobs. */
struct message {
	enum ipc_type type;
	union {
		struct ipc_request request;
		struct ipc_cancel cancel;
		struct ipc_credit credit;
		struct ipc_mark mark;
		struct ipc_answer answer;
		struct ipc_cluster cluster;
	};
	struct blob *data, *text;
	STAILQ_ENTRY(message) in_queue;
};

STAILQ_HEAD(messages, message);

/* It is also its own `struct ipc`. */
struct sim_http {
	struct http http;
	struct worker worker;
	struct conf conf;
	struct metrics metrics;
	struct node *node;
	struct random dice;
	bool connected;
	struct messages to_replica, to_http;
	struct ipc_cluster told;
	struct instant slow_at; /* when the replica last had a reason to extend requests for its disk */
	_Atomic uint64_t watch_revision;
	struct loop loop; /* its timer is that of the sweep */
	/* The memory budget. The second account is that of another HTTP worker, which now and then takes all of it. */
	struct accounts clients;
	struct memory_slot slots[2];
	_Atomic uint32_t slot_count;
	struct instant squeezed_until;
};

static const struct event_kind to_replica_kind, to_http_kind, dial_kind, sweep_kind;

static struct sim_http *worker_of(const struct node *n)
{
	return n->universe->http_workers == NULL ? NULL : &n->universe->http_workers[n->number];
}

/* ---- messages ---- */

static void post(struct sim_http *w, struct messages *queue, struct message m)
{
	struct message *copy = xmalloc(sizeof(*copy));
	bool to_replica = queue == &w->to_replica;

	if (STAILQ_EMPTY(queue))
		universe_add(w->node->universe, dice_span_skewed(&w->dice, span_us(10), span_ms(2)),
		    to_replica ? &to_replica_kind : &to_http_kind, to_replica ? w->node->number : NOBODY,
		    (uint64_t)w->node->number, 0, NULL);
	*copy = m;
	STAILQ_INSERT_TAIL(queue, copy, in_queue);
}

/* `take` may be NULL, and may empty the queue. */
static void drain_messages(
    struct sim_http *w, struct messages *queue, void (*take)(struct sim_http *w, struct message *m))
{
	struct message *m;

	while ((m = STAILQ_FIRST(queue)) != NULL) {
		STAILQ_REMOVE_HEAD(queue, in_queue);
		if (take != NULL)
			take(w, m);
		blob_unref(m->data);
		blob_unref(m->text);
		free(m);
	}
}

/* ---- from the HTTP worker to the replica ---- */

/* A page may end at any key, because of the bytes of its values. The few keys here would always fit into one. */
static struct blob *shorten_page(struct sim_http *w, struct bytes operation)
{
	struct reader reader = reader_of(operation);
	struct buf steps = { 0 }, shorter = { 0 };
	struct kv_step page = { 0 };
	struct blob *result;
	struct kv_txn txn;

	kv_txn_get(&reader, &txn);
	reader = reader_of(txn.steps);
	if (!kv_step_get(&reader, &page) || page.kind != STEP_RANGE)
		return blob_new(operation);
	w->node->universe->deeds.cases[CASE_ETCD_PAGE] += page.after.size > 0;
	if (page.limit == 0 || page.limit > PAGE_KEYS_MOST)
		page.limit = (uint32_t)dice_between(&w->dice, 1, PAGE_KEYS_MOST);
	kv_step_put(&steps, &page);
	buf_append(&steps, bytes_of(txn.steps.data + txn.steps.size - reader.left, reader.left));
	kv_txn_put(&shorter, &(struct kv_txn){ .steps = buf_bytes(&steps) });
	result = blob_new(buf_bytes(&shorter));
	buf_free(&steps);
	buf_free(&shorter);
	return result;
}

static void count_resumption(struct universe *u, struct bytes operation)
{
	struct reader reader = reader_of(operation);
	struct kv_watch wants;

	if (kv_watch_get(&reader, &wants) && (wants.flags & WATCH_RESUMED) != 0)
		u->deeds.cases[wants.part > 0 ? CASE_ETCD_CARRIED_INSIDE : CASE_ETCD_CARRIED]++;
}

void ipc_send_request(struct ipc *i, const struct ipc_request *m)
{
	struct sim_http *w = (struct sim_http *)i;

	if (!w->connected)
		return;
	if (m->kind == REQUEST_WATCH)
		count_resumption(w->node->universe, m->operation);
	post(w, &w->to_replica,
	    (struct message){ IPC_REQUEST, .request = *m,
		.data = m->kind == REQUEST_READ ? shorten_page(w, m->operation) : blob_new(m->operation) });
}

/* Any message takes a while here. */
void ipc_defer_request(struct ipc *i, const struct ipc_request *m, struct span longest)
{
	(void)longest;
	((struct sim_http *)i)->node->universe->deeds.cases[CASE_ETCD_DEFERRED]++;
	ipc_send_request(i, m);
}

static void post_to_replica(struct ipc *i, struct message m)
{
	struct sim_http *w = (struct sim_http *)i;

	if (w->connected)
		post(w, &w->to_replica, m);
}

void ipc_send_cancel(struct ipc *i, const struct ipc_cancel *m)
{
	post_to_replica(i, (struct message){ IPC_CANCEL, .cancel = *m });
}

void ipc_send_credit(struct ipc *i, const struct ipc_credit *m)
{
	post_to_replica(i, (struct message){ IPC_CREDIT, .credit = *m });
}

void ipc_send_mark(struct ipc *i, const struct ipc_mark *m)
{
	post_to_replica(i, (struct message){ IPC_MARK, .mark = *m });
}

/* Most of the time there seems to be a list that never ends. No other client may notice what is spared for it. */
static uint64_t oldest_listed_revision(const struct sim_http *w, uint64_t request)
{
	return (request >> 32) % 8 != 0 ? 1 : w->http.calls.spared;
}

static void give_to_replica(struct sim_http *w, struct message *m)
{
	struct node *n = w->node;

	if (m->type == IPC_REQUEST) {
		m->request.operation = blob_bytes(m->data);
		m->request.credential = users_admin_credential(n->universe);
		replica_spare(n->replica, oldest_listed_revision(w, m->request.id));
		n->in_request = true;
		replica_request(n->replica, SIM_HTTP_CLIENT, &m->request, node_now(n));
		n->in_request = false;
	} else if (m->type == IPC_CANCEL) {
		replica_cancel(n->replica, SIM_HTTP_CLIENT, m->cancel.id);
	} else if (m->type == IPC_MARK) {
		replica_mark(n->replica, SIM_HTTP_CLIENT, m->mark.id);
	} else {
		replica_credit(n->replica, SIM_HTTP_CLIENT, m->credit.id, m->credit.bytes);
	}
}

/* A difference would never be made up for: the call would stall, or outgrow its window. */
static void check_credit_of_calls(const struct sim_http *w)
{
	const struct served_call *s;

	if (!w->connected || !STAILQ_EMPTY(&w->to_replica) || !STAILQ_EMPTY(&w->to_http))
		return;
	TAILQ_FOREACH (s, &w->http.calls.all, in_all) {
		const struct answer_stream *group =
		    answer_streams_find(w->node->replica, SIM_HTTP_CLIENT, s->credit.group);
		int64_t credit = group != NULL ? group->credit : 0;

		if (s->credit.group != 0 && credit != s->credit.owed)
			universe_fail(w->node->universe,
			    "credit: a call at n%d has given %lld bytes, and its watches have %lld",
			    w->node->number + 1, (long long)s->credit.owed, (long long)credit);
	}
}

static void on_to_replica(struct universe *u, const struct event *e)
{
	struct sim_http *w = &u->http_workers[e->a];

	drain_messages(w, &w->to_replica, give_to_replica);
	check_credit_of_calls(w);
	node_touch(w->node);
}

/* ---- from the replica to the HTTP worker ---- */

void sim_http_on_turn(struct node *n)
{
	struct sim_http *w = worker_of(n);
	struct ipc_cluster now;

	if (w == NULL || !w->connected)
		return;
	w->watch_revision = replica_watch_revision(n->replica);
	now = replica_standing(n->replica);
	if (now.cluster != w->told.cluster || now.member != w->told.member || now.term != w->told.term ||
	    now.leaderless != w->told.leaderless || now.stuck != w->told.stuck)
		post(w, &w->to_http, (struct message){ IPC_CLUSTER, .cluster = now });
	w->told = now;
	if (now.slow_disk_ms > 0)
		w->slow_at = n->universe->now;
}

bool sim_http_was_slow_since(const struct node *n, struct instant since)
{
	return worker_of(n)->slow_at.ns > since.ns;
}

void sim_http_on_answer(struct node *n, const struct ipc_answer *a)
{
	struct sim_http *w = worker_of(n);

	if (w == NULL)
		return; /* the universe is being freed */
	if (!w->connected)
		universe_fail(n->universe, "n%d answers an HTTP worker that it has forgotten", n->number + 1);
	sim_http_on_turn(n);
	post(w, &w->to_http,
	    (struct message){
		IPC_ANSWER, .answer = *a, .data = blob_new(a->result), .text = blob_new(a->text) });
}

static bool ends_inside_revision(const struct sim_http *w, const struct ipc_answer *a)
{
	const struct flight *f = flights_find(w->http.flights, a->id);

	return f != NULL && f->head.kind == REQUEST_WATCH && f->watch.part > 0;
}

static void give_to_http(struct sim_http *w, struct message *m)
{
	struct universe *u = w->node->universe;

	if (m->type == IPC_CLUSTER) {
		answers_ipc_handlers.cluster(&w->http, &m->cluster);
		return;
	}
	m->answer.result = blob_bytes(m->data);
	m->answer.text = blob_bytes(m->text);
	m->answer.principal = bytes_text("");
	answers_ipc_handlers.answer(&w->http, &m->answer);
	/* The worst moment for a new consensus worker. */
	if (!u->healed && instant_passed(w->node->paused_until, u->now) &&
	    ends_inside_revision(w, &m->answer) && random_below(&w->dice, 16) == 0)
		sim_http_reconnect(w->node);
}

static void on_to_http(struct universe *u, const struct event *e)
{
	struct sim_http *w = &u->http_workers[e->a];

	drain_messages(w, &w->to_http, give_to_http);
	calls_flush(&w->http);
}

/* ---- the connection ---- */

void sim_http_on_start(struct node *n)
{
	struct sim_http *w = worker_of(n);

	if (w != NULL)
		universe_add(n->universe, dice_span_skewed(&w->dice, span_ms(1), span_ms(200)), &dial_kind,
		    n->number, 0, 0, NULL);
}

static void on_dial(struct universe *u, const struct event *e)
{
	struct node *n = &u->nodes[e->node];
	struct sim_http *w = worker_of(n);

	if (n->level_most < FEATURE_LEVEL_PREVIOUS || w->connected)
		return;
	if (!node_serves(n)) {
		sim_http_on_start(n);
		return;
	}
	w->connected = true;
	w->watch_revision = 0;
	w->told = replica_standing(n->replica);
	answers_ipc_handlers.here(&w->http, n->life);
	answers_ipc_handlers.cluster(&w->http, &w->told);
	node_touch(n);
}

static void disconnect(struct sim_http *w)
{
	drain_messages(w, &w->to_replica, NULL);
	drain_messages(w, &w->to_http, NULL);
	if (!w->connected)
		return;
	w->connected = false;
	answers_ipc_handlers.gone(&w->http);
	calls_flush(&w->http);
}

void sim_http_on_crash(struct node *n, bool too)
{
	struct sim_http *w = worker_of(n);

	if (w == NULL)
		return;
	too = too || random_below(&w->dice, 3) == 0;
	if (too)
		grpc_calls_on_loss(n);
	disconnect(w);
	if (too)
		w->http.env.node = (struct call_node){ .revision = 1 };
}

void sim_http_reconnect(struct node *n)
{
	struct sim_http *w = worker_of(n);

	if (w == NULL || !w->connected)
		return;
	replica_forget(n->replica, SIM_HTTP_CLIENT);
	disconnect(w);
	sim_http_on_start(n);
}

struct http *sim_http_of(struct node *n)
{
	return node_serves(n) && n->level_most >= FEATURE_LEVEL_PREVIOUS ? &worker_of(n)->http : NULL;
}

/* ---- time ---- */

static void plan_sweep(struct loop *l)
{
	const struct sim_http *w = (struct sim_http *)((char *)l - offsetof(struct sim_http, loop));
	struct universe *u = w->node->universe;

	universe_add(
	    u, instant_between(u->now, l->timer.at), &sweep_kind, NOBODY, (uint64_t)w->node->number, 0, NULL);
}

static void squeeze_memory(struct universe *u, struct sim_http *w)
{
	if (!u->healed && random_below(&w->dice, 16) == 0)
		w->squeezed_until =
		    instant_add(u->now, dice_span_skewed(&w->dice, span_ms(50), span_ms(3000)));
	w->slots[1].total = instant_passed(w->squeezed_until, u->now) ? 0 : w->http.responses.limit;
}

static void check_memory(struct universe *u, const struct sim_http *w)
{
	const struct served_call *s;
	size_t allotted = 0;

	TAILQ_FOREACH (s, &w->http.calls.all, in_all)
		allotted += s->pacing.allotment.bytes;
	allotted += grpc_calls_allotted(w->node);
	if (allotted != w->slots[0].total)
		universe_fail(u, "the calls of n%d are allotted %zu bytes, but its slot has %zu",
		    w->node->number + 1, allotted, (size_t)w->slots[0].total);
}

static void on_sweep(struct universe *u, const struct event *e)
{
	struct sim_http *w = &u->http_workers[e->a];

	if (w->loop.timer.at.ns != u->now.ns)
		return;
	squeeze_memory(u, w);
	w->loop.timer.on_time(&w->http);
	calls_flush(&w->http);
	check_memory(u, w);
}

static const struct event_kind to_replica_kind = { "to replica", on_to_replica },
			       to_http_kind = { "to HTTP worker", on_to_http },
			       dial_kind = { "HTTP worker dials", on_dial },
			       sweep_kind = { "sweep", on_sweep };

/* ---- beginning and end ---- */

static void start_http_worker(struct sim_http *w, struct node *n)
{
	const struct plan *p = &n->universe->plan;
	struct http *h = &w->http;

	w->node = n;
	w->dice.state = p->seed * NODES_MAX + (uint64_t)n->number;
	STAILQ_INIT(&w->to_replica);
	STAILQ_INIT(&w->to_http);
	w->conf.limits_request = p->request;
	w->conf.raft_election = p->election;
	w->conf.http_watch_buffer = dice_skewed(&w->dice, 256, (uint64_t)16 * 1024);
	w->loop = (struct loop){ .now = &n->universe->now, .on_timer_set = plan_sweep };
	w->worker = (struct worker){ .loop = &w->loop, .conf = &w->conf, .metrics = &w->metrics };
	h->worker = &w->worker;
	h->ipc = (struct ipc *)w;
	h->watch_revision = &w->watch_revision;
	h->calls.seats.accounts = &w->clients;
	h->flights = flights_new(&w->clients, HTTP_FLIGHTS_SPARE + 1024);
	h->limits = (struct limits){ KV_KEY_BYTES_MAX, (size_t)KV_VALUE_BYTES_MAX, 0, 1536 << 10, 128 };
	h->operation.limits = &h->limits;
	calls_init(h);
	w->slot_count = 2;
	memory_pool_init(&h->responses, (struct memory_board){ w->slots, w->slots, &w->slot_count }, 0);
	memory_pool_init(&h->buffers, h->responses.board, (size_t)256 << 20);
	memory_pool_init(&h->excess, h->responses.board, 0);
	pacing_set_limits(h, (size_t)12 << 20, 0);
	h->env.held_free = dice_skewed(&w->dice, 16, 1024);
	h->env.progress_ms = (uint32_t)dice_skewed(&w->dice, 100, 2000);
	answers_start(h);
}

void sim_http_start(struct universe *u)
{
	u->http_workers = xcalloc((size_t)u->plan.nodes, sizeof(*u->http_workers));
	for (int i = 0; i < u->plan.nodes; i++)
		start_http_worker(&u->http_workers[i], &u->nodes[i]);
}

void sim_http_fini(struct universe *u)
{
	for (int i = 0; u->http_workers != NULL && i < u->plan.nodes; i++) {
		struct http *h = &u->http_workers[i].http;

		sim_http_on_crash(&u->nodes[i], true);
		flights_free(h->flights);
		memory_pool_fini(&h->responses);
		memory_pool_fini(&h->buffers);
		memory_pool_fini(&h->excess);
		shared_pieces_free(&h->env.shared_pieces);
		operation_free(&h->operation);
		response_free(&h->response);
	}
	free(u->http_workers);
	u->http_workers = NULL;
}
