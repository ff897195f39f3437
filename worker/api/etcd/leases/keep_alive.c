#include <stdlib.h>
#include <sys/queue.h>

#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/leases/grace.h"
#include "worker/api/etcd/rpc/grpc_stream.h"

/* Lease.LeaseKeepAlive. A client renews all its leases on one stream, so several renewals are under way at a time. They are
 * answered in the order of their requests. */

#define RENEWALS_MAX 256
/* The same until the stream is judged. */
#define RENEWALS_FEW 4

enum { FIELD_LEASE_ID = 2, FIELD_LEASE_TTL };

struct renewal {
	int64_t id, ttl_s; /* 0 seconds: the lease has ended */
	uint64_t revision; /* 0: it is under way */
	STAILQ_ENTRY(renewal) in_stream;
};

struct keep_alive {
	struct grpc_stream stream;
	STAILQ_HEAD(, renewal) renewals;
	size_t count;
	bool has_answer;
};

static void put_renewals(struct call *c)
{
	struct keep_alive *k = c->data;
	struct renewal *r;

	while ((r = STAILQ_FIRST(&k->renewals)) != NULL && r->revision != 0) {
		const Etcd__Header header = grpc_header(c, r->revision);
		const size_t start = grpc_begin_message(c);

		proto_put_header(&c->out, &header);
		proto_put_integer(&c->out, FIELD_LEASE_ID, r->id);
		proto_put_integer(&c->out, FIELD_LEASE_TTL, r->ttl_s);
		grpc_end_message(c, start, &etcd__lease_response__descriptor);
		STAILQ_REMOVE_HEAD(&k->renewals, in_stream);
		k->count--;
		free(r);
	}
}

static bool has_room_for_renewal(const struct call *c)
{
	const struct keep_alive *k = c->data;

	return k->count < (k->stream.judged ? RENEWALS_MAX : RENEWALS_FEW);
}

static enum login_rule login_rule_of_renewals(const struct call *c)
{
	return grace_is_given(&c->env->node) ? LOGIN_EVER : LOGIN_DURING_CALL;
}

static void ask_for_renewal(struct call *c, struct renewal *r)
{
	struct operation *op = c->env->operation;
	struct keep_alive *k = c->data;

	/* An election may delay the renewal of a public lease. If later ones counted, a stranger could stay for ever. */
	k->stream.awaits_grace = grace_is_given(&c->env->node) && !k->has_answer;
	operation_clear(op);
	operation_of_step(op, REQUEST_READ,
	    &(struct kv_step){ .kind = STEP_RENEW,
		.flags = KV_EXTENDED,
		.options = grace_is_given(&c->env->node) ? KV_IF_PUBLIC : 0,
		.lease = (uint64_t)r->id });
	op->login_rule = login_rule_of_renewals(c);
	grpc_ask(c, r);
}

static void on_keep_alive(struct call *c, const void *message)
{
	struct keep_alive *k = c->data;
	struct renewal *r = xcalloc(1, sizeof(*r));

	r->id = ((const Etcd__LeaseId *)message)->id;
	STAILQ_INSERT_TAIL(&k->renewals, r, in_stream);
	k->count++;
	if (r->id != 0) {
		ask_for_renewal(c, r);
	} else if (k->stream.judged) {
		r->revision = c->env->node.revision;
		put_renewals(c);
	} else {
		/* No lease has such an id, but a stranger must not make the node write answers. */
		grpc_stream_prepare_judgement(c);
		grpc_ask(c, r);
	}
}

static void continue_keep_alive(struct call *c)
{
	const struct keep_alive *k = c->data;

	grpc_stream_pump(c);
	if (c->state == CALL_OPEN && k->count == 0 && grpc_stream_is_drained(c))
		grpc_finish(c, GRPC_OK);
}

static void input_keep_alive(struct call *c, struct bytes more, bool last)
{
	grpc_stream_input(c, more, last);
	continue_keep_alive(c);
}

static void answer_keep_alive(struct call *c, const struct call_answer *given)
{
	struct buf why = { 0 };
	struct answer a = dialect_decode(given->kind, given->from, &why);
	struct reader records = reader_of(unary_first_step(&a).records);
	struct renewal *r = given->tag;
	struct keep_alive *k = c->data;
	struct kv_lease lease = { 0 };

	k->has_answer = true;
	k->stream.awaits_grace = false;
	if (a.error == ERR_OK && r->id != 0 && !kv_lease_get(&records, &lease))
		a.error = ERR_INTERNAL;
	if (a.error == ERR_OK || a.error == ERR_NO_LEASE) {
		r->ttl_s = (int64_t)((lease.ttl_ms + 999) / 1000);
		r->revision = a.result.revision != 0 ? a.result.revision : c->env->node.revision;
		put_renewals(c);
		continue_keep_alive(c);
	} else if (!grpc_expire(c)) {
		grpc_finish(c, etcd_fail_for(grpc_why(c), &a));
	}
	buf_free(&why);
}

static const struct stream_method keep_alive_method = { &etcd__lease_id__descriptor, has_room_for_renewal,
	on_keep_alive, answer_keep_alive, .ends_with_input = true };

static void begin_keep_alive(struct call *c, const struct request *q)
{
	struct keep_alive *k;

	grpc_stream_begin(c, q, &keep_alive_method, sizeof(struct keep_alive));
	k = c->data;
	k->stream.login_rule = login_rule_of_renewals(c);
	STAILQ_INIT(&k->renewals);
}

static void end_keep_alive(struct call *c)
{
	struct keep_alive *k = c->data;

	for (struct renewal *r = STAILQ_FIRST(&k->renewals), *next; r != NULL; r = next) {
		next = STAILQ_NEXT(r, in_stream);
		free(r);
	}
	grpc_stream_end(c);
}

const struct call_ops etcd_keep_alive_call = {
	.begin = begin_keep_alive,
	.input = input_keep_alive,
	.answer = grpc_stream_answer,
	.flows = continue_keep_alive,
	.tick = grpc_stream_tick,
	.stop = grpc_stream_stop,
	.head = grpc_render_head,
	.trailers = grpc_render_trailers,
	.end = end_keep_alive,
};
