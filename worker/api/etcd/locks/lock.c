#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/locks/contender.h"
#include "worker/api/etcd/rpc/grpc_request.h"
#include "worker/api/etcd/served.h"
#include "worker/api/etcd/keys/steps.h"

/* The service v3lockpb.Lock. */

static void respond_with_lock(struct call *c, uint64_t revision)
{
	Etcd__LockResponse response = ETCD__LOCK_RESPONSE__INIT;
	Etcd__Header header = grpc_header(c, revision);
	const struct contender *w = c->data;

	response.header = &header;
	response.key = proto_data(buf_bytes(&w->key));
	grpc_put_message(c, &response.base);
}

static void begin_etcd_lock(struct call *c, const struct request *q)
{
	struct proto_memory memory = { 0 };
	const Etcd__LockRequest *lock =
	    grpc_begin_request(c, q, sizeof(struct contender), &etcd__lock_request__descriptor, &memory);

	if (lock != NULL)
		contender_begin(c, proto_bytes(lock->name), lock->lease, bytes_text(""), respond_with_lock);
	proto_memory_free(&memory);
}

const struct call_ops etcd_lock_call = {
	.begin = begin_etcd_lock,
	.answer = contender_answer,
	.tick = contender_tick,
	.stop = contender_stop,
	.head = grpc_render_head,
	.trailers = grpc_render_trailers,
	.detaches = contender_detaches,
	.end = contender_end,
};

static enum grpc_code parse_etcd_unlock(struct unary_call *c, const void *request)
{
	const Etcd__DeleteRangeRequest deletion = { .key = ((const Etcd__UnlockRequest *)request)->key };
	struct kv_step step;
	enum grpc_code code = etcd_delete_step(c->op, &deletion, &step);

	if (code == GRPC_OK)
		operation_of_step(c->op, REQUEST_WRITE, &step);
	return code;
}

static enum grpc_code render_etcd_unlock(struct unary_call *c, const struct answer *a)
{
	unary_put_header(c, a->result.revision);
	return GRPC_OK;
}

const struct unary etcd_unlock = { &etcd__unlock_request__descriptor, parse_etcd_unlock, render_etcd_unlock,
	{ ERR_OK } };
