#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/rpc/grpc_request.h"
#include "worker/api/etcd/locks/queue.h"
#include "worker/api/long_poll.h"

/* Election.Observe. It reads who leads, and then watches the queue until the leader's key is deleted. */

/* Reads alone would miss proclamations, so the stream ends when so many watches in a row are refused. */
#define REFUSALS_MOST 5

struct observer {
	struct grpc_call grpc;
	struct buf prefix;
	bool is_running, has_watched, has_leader;
	/* The leader in the last response, so that a new read does not report it again. */
	struct buf key;
	uint64_t modify;
	struct long_poll poll;
	unsigned refusals; /* watches in a row that have failed before their first answer */
};

static void read_election(struct call *c)
{
	struct observer *o = c->data;

	operation_clear(c->env->operation);
	queue_read_first(c->env->operation, buf_bytes(&o->prefix));
	c->env->operation->patient = true;
	long_poll_ask(c, &o->poll);
}

static void report_leader(struct call *c, const struct kv_record *leader, uint64_t revision)
{
	Etcd__LeaderResponse response = ETCD__LEADER_RESPONSE__INIT;
	Etcd__Header header = grpc_header(c, revision);
	Etcd__KeyValue kv = proto_key_value(leader);
	struct observer *o = c->data;

	if (leader->modify == o->modify && bytes_equal(leader->key, buf_bytes(&o->key)))
		return;
	o->modify = leader->modify;
	buf_clear(&o->key);
	buf_append(&o->key, leader->key);
	response.header = &header;
	response.kv = &kv;
	grpc_put_message(c, &response.base);
}

static void follow_election(struct call *c, const struct kv_result *result)
{
	struct observer *o = c->data;
	struct reader steps = reader_of(result->steps);
	struct kv_record first = queue_next_record(&steps);
	const struct kv_keys queue = { .scope = SCOPE_PREFIX, .key = buf_bytes(&o->prefix) };

	o->is_running = true;
	o->has_leader = first.create != 0;
	if (o->has_leader)
		report_leader(c, &first, result->revision);
	long_poll_watch(c, &o->poll,
	    &(struct watch_target){ &queue, 1, WATCH_PUTS | WATCH_DELETES, LEVEL_STALE, result->revision });
}

static void on_election_events(struct call *c, struct kv_events piece)
{
	struct observer *o = c->data;
	struct watch_event e;

	while (kv_events_next(&piece, &e)) {
		if (o->has_leader && !bytes_equal(e.record.key, buf_bytes(&o->key)))
			continue;
		if (e.record.version == 0) {
			read_election(c);
			return;
		}
		o->has_leader = true;
		report_leader(c, &e.record, e.record.modify);
	}
}

static void on_election_result(struct call *c, const struct call_answer *given)
{
	const struct observer *o = c->data;
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);

	if (a.error == ERR_OK)
		follow_election(c, &a.result);
	else if (!grpc_expire(c))
		grpc_finish(c, o->is_running ? etcd_fail_for_running(grpc_why(c), &a, given->by_login)
					     : etcd_fail_for(grpc_why(c), &a));
	buf_free(&why);
}

static void answer_observer(struct call *c, const struct call_answer *given)
{
	struct observer *o = c->data;
	struct kv_events events;
	enum long_poll_news news;

	if (given->kind == REQUEST_WATCH && o->poll.asked)
		o->refusals = given->from->error == ERR_OK ? 0 : o->refusals + 1;
	/* A new observer beyond this worker's limit of watches would keep its name outside that limit. */
	if (given->kind == REQUEST_WATCH && given->is_refusal && given->from->error == ERR_BUSY &&
	    !o->has_watched)
		o->refusals = REFUSALS_MOST;
	o->has_watched |= given->kind == REQUEST_WATCH && given->from->error == ERR_OK;
	news = long_poll_receive(c, &o->poll, given, &events);
	if (news == LONG_POLL_RESULT || o->refusals == REFUSALS_MOST)
		on_election_result(c, given);
	else if (news == LONG_POLL_EVENTS)
		on_election_events(c, events);
}

static void stop_observer(struct call *c)
{
	grpc_finish(c, etcd_fail(grpc_why(c), ETCD_STOPPED));
}

static void observe_election(struct call *c, struct bytes name)
{
	struct observer *o = c->data;
	enum grpc_code code = queue_parse_name(name, KV_KEY_BYTES_MAX, &o->prefix, grpc_why(c));

	c->endless = c->waits = true;
	if (code != GRPC_OK)
		grpc_finish(c, code);
	else if (c->env->node.stopping)
		stop_observer(c);
	else
		read_election(c);
}

static void begin_observer(struct call *c, const struct request *q)
{
	struct proto_memory memory = { 0 };
	const Etcd__LeaderRequest *request =
	    grpc_begin_request(c, q, sizeof(struct observer), &etcd__leader_request__descriptor, &memory);

	if (request != NULL)
		observe_election(c, proto_bytes(request->name));
	proto_memory_free(&memory);
}

static void tick_observer(struct call *c)
{
	const struct observer *o = c->data;

	if (grpc_expire(c))
		return;
	if (o->grpc.needs_leader && c->env->node.cut_off)
		grpc_finish(c, etcd_fail(grpc_why(c), ETCD_NO_LEADER));
	else if (c->env->node.stuck)
		grpc_finish(c, queue_fail_stuck(grpc_why(c)));
	else if (long_poll_is_due(c, &o->poll))
		read_election(c);
}

static void end_observer(struct call *c)
{
	struct observer *o = c->data;

	buf_free(&o->prefix);
	buf_free(&o->key);
	grpc_end(c);
}

const struct call_ops etcd_observe_call = {
	.begin = begin_observer,
	.answer = answer_observer,
	.tick = tick_observer,
	.stop = stop_observer,
	.head = grpc_render_head,
	.trailers = grpc_render_trailers,
	.end = end_observer,
};
