#include "tests/common/consul_call.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#define VALUE_BYTES_MAX ((size_t)512 * 1024)
#define EVENT_BYTES 1000

struct kv_caller consul_call_client;
static struct shared_reads *shared_reads;

static void keep_response(struct consul_call *c)
{
	const struct response *r = &c->fake->response;

	c->status = r->status;
	buf_append(&c->head, buf_bytes(&r->head));
	buf_append(&c->body, r->body);
}

/* Call it before each function of the route, and note_call_state() after it. */
static struct call *enter_consul_call(struct consul_call *c)
{
	c->fake->env.shared_reads = shared_reads;
	return &c->fake->call;
}

static void note_call_state(struct consul_call *c)
{
	struct fake_call *f = c->fake;
	struct call *call = &f->call;

	shared_reads = f->env.shared_reads;
	c->held_most = MAX(c->held_most, call->held + call->out.size);
	assert(f->count <= c->taken + 1 && call->state != CALL_BEGUN);
	assert(call->begun ? call->state != CALL_ANSWERED : call->state != CALL_BROKEN);
	if (!call->begun && (call->state == CALL_FINISHED || call->out.size > 0)) {
		assert(!call->endless);
		fake_call_ops(f)->head(call, &f->response);
		buf_append(&c->head, buf_bytes(&f->response.head));
		call->begun = true;
	}
	buf_append(&c->body, buf_bytes(&call->out));
	buf_clear(&call->out);
	if (call->state == CALL_ANSWERED)
		keep_response(c);
	else if (call->state != CALL_OPEN)
		c->status = call->state == CALL_FINISHED ? f->response.status : CONSUL_CALL_BROKEN;
}

struct consul_call *consul_call_new(
    struct etcd_drive *state, enum method method, struct bytes target, struct bytes body)
{
	static const struct dialect *const dialects[] = { &consul, NULL };
	const uint8_t *mark = memchr(target.data, '?', target.size);
	struct request q = { .method = method, .path = target, .body = body };
	struct consul_call *c = xcalloc(1, sizeof(*c));
	struct fake_call *f = c->fake = fake_call_new("/");
	struct operation *op = &f->operation;
	enum err e;

	if (mark != NULL) {
		q.path.size = (size_t)(mark - target.data);
		q.query = bytes_of(mark + 1, target.size - q.path.size - 1);
	}
	c->state = state;
	c->client = consul_call_client;
	op->credential = bytes_of(&c->client, sizeof(c->client));
	op->write_bytes = VALUE_BYTES_MAX;
	op->node = "n1";
	op->datacenter = "dc1";
	f->call.match = route_find(dialects, 0, method, q.path);
	e = dialect_parse(&f->call.match, &q, op);
	f->call.note = op->note;
	op->note = (struct note){ 0 };
	if (e != ERR_OK) {
		dialect_refuse(
		    &f->call.match, &f->call.note, e, APPLIED_NO, buf_bytes(&op->why), 1, &f->response);
		keep_response(c);
	} else if (match_has(&f->call.match, ROUTE_LOCAL)) {
		dialect_render_local(&f->call.match, &f->call.note, 1, NULL, &f->response);
		keep_response(c);
	} else {
		fake_call_ops(f)->begin(enter_consul_call(c), &q);
		note_call_state(c);
	}
	return c;
}

void consul_call_free(struct consul_call *c)
{
	if (fake_call_ops(c->fake)->end != NULL) {
		fake_call_ops(c->fake)->end(enter_consul_call(c));
		shared_reads = c->fake->env.shared_reads;
		c->fake->call.data = NULL;
	}
	fake_call_free(c->fake);
	buf_free(&c->result);
	buf_free(&c->head);
	buf_free(&c->body);
	free(c);
}

const struct fake_flight *consul_call_flight(const struct consul_call *c)
{
	assert(c->fake->count > 0 && c->fake->count <= FAKE_FLIGHTS_MAX);
	return &c->fake->flights[c->fake->count - 1];
}

static void answer_last_flight(struct consul_call *c, struct ipc_answer a)
{
	for (size_t i = 0; i + 1 < c->fake->count; i++)
		assert(!c->fake->flights[i].open);
	c->taken = c->fake->count;
	a.revision = kv_meta(c->state->kv)->revision;
	enter_consul_call(c);
	fake_call_answer(c->fake, c->taken - 1, &a);
	note_call_state(c);
}

static void run_flight_txn(struct consul_call *c, struct kv_caller caller, struct bytes txn, bool writes)
{
	enum err e = kv_txn_check(txn, writes, FEATURE_LEVEL_MOST);

	assert(e == ERR_OK);
	if (writes)
		etcd_drive_write(c->state, txn, &c->result);
	else
		e = kv_read(c->state->kv, caller, txn, &c->result);
	assert(e == ERR_OK);
}

/* The first answer of a watch has no events, and every later one here has some. No grants apply to it. */
static bool answer_consul_watch(struct consul_call *c, const struct fake_flight *flight)
{
	struct operation op = { 0 };
	struct kv_step_result step;
	struct kv_events events;
	struct kv_result result;
	struct reader r = reader_of(buf_bytes(&flight->operation));
	struct buf plain = { 0 };
	struct kv_watch watch;

	kv_watch_get(&r, &watch);
	watch.flags &= (uint8_t)~WATCH_READABLE;
	kv_watch_put(&plain, &watch);
	operation_of_step(&op, REQUEST_READ,
	    &(struct kv_step){ .kind = STEP_EVENTS,
		.value = buf_bytes(&plain),
		.limit = flight->answered ? EVENT_BYTES : 0 });
	run_flight_txn(c, CALLER_NODE, buf_bytes(&op.txn), false);
	buf_free(&plain);
	operation_free(&op);
	r = reader_of(buf_bytes(&c->result));
	kv_result_get(&r, &result);
	if (result.error != ERR_OK) {
		consul_call_fail(c, (enum err)result.error, "");
		return true;
	}
	r = reader_of(result.steps);
	kv_step_result_get(&r, &step);
	r = reader_of(step.records);
	kv_events_get(&r, &events);
	if (flight->answered && events.events.size == 0)
		return false;
	answer_last_flight(c, (struct ipc_answer){ .more = 1, .result = step.records });
	return true;
}

static bool reads_values(const struct fake_flight *flight)
{
	struct reader r = reader_of(buf_bytes(&flight->operation));
	struct kv_step step;
	struct kv_txn txn;

	kv_txn_get(&r, &txn);
	r = reader_of(txn.steps);
	return flight->kind == REQUEST_READ && kv_step_get(&r, &step) &&
	       (step.kind == STEP_RANGE || step.kind == STEP_GET) && (step.flags & KV_KEYS_ONLY) == 0;
}

static bool continue_consul_call(struct consul_call *c)
{
	struct fake_call *f = c->fake;

	if (f->call.has_more) {
		f->call.has_more = false;
		fake_call_ops(f)->flows(enter_consul_call(c));
	} else if (f->wakes > 0) {
		f->wakes = 0;
		fake_call_ops(f)->tick(enter_consul_call(c));
	} else {
		return false;
	}
	note_call_state(c);
	return true;
}

bool consul_call_step(struct consul_call *c)
{
	const struct fake_flight *flight = c->status == 0 ? consul_call_flight(c) : NULL;

	if (flight != NULL && continue_consul_call(c))
		return true;
	if (flight == NULL || !flight->open)
		return false;
	c->value_reads += reads_values(flight);
	buf_clear(&c->result);
	if (flight->kind == REQUEST_WATCH)
		return answer_consul_watch(c, flight);
	if (flight->kind == REQUEST_STATUS)
		status_node_put(&c->result, &c->state->status);
	else
		run_flight_txn(c, c->client, buf_bytes(&flight->operation), flight->kind == REQUEST_WRITE);
	answer_last_flight(c, (struct ipc_answer){ .result = buf_bytes(&c->result) });
	return true;
}

int consul_call_run(struct consul_call *c)
{
	while (consul_call_step(c))
		continue;
	return c->status;
}

void consul_call_fail(struct consul_call *c, enum err e, const char *text)
{
	answer_last_flight(c, (struct ipc_answer){ .error = (uint16_t)e, .text = bytes_text(text) });
}

void consul_call_wait(struct consul_call *c, int64_t ms)
{
	struct fake_call *f = c->fake;

	f->now = instant_add(f->now, span_ms(ms));
	if (f->env.node.sessions_index != UINT64_MAX)
		f->env.node.sessions_index = kv_meta(c->state->kv)->sessions_index;
	if (c->status != 0 || fake_call_ops(f)->tick == NULL)
		return;
	fake_call_ops(f)->tick(enter_consul_call(c));
	note_call_state(c);
}
