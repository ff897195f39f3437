#include "worker/api/etcd/keys/results.h"
#include "worker/api/etcd/served.h"
#include "worker/api/etcd/keys/steps.h"

static enum grpc_code parse_etcd_put(struct unary_call *c, const void *request)
{
	struct kv_step step;
	enum grpc_code code = etcd_put_step(c->op, request, &step);

	if (code == GRPC_OK)
		operation_of_step(c->op, REQUEST_WRITE, &step);
	return code;
}

const struct unary etcd_put = { &etcd__put_request__descriptor, parse_etcd_put, etcd_render_step,
	{ ERR_OK } };

static enum grpc_code parse_etcd_delete(struct unary_call *c, const void *request)
{
	struct kv_step step;
	enum grpc_code code = etcd_delete_step(c->op, request, &step);

	if (code == GRPC_OK)
		operation_of_step(c->op, REQUEST_WRITE, &step);
	return code;
}

const struct unary etcd_delete_range = { &etcd__delete_range_request__descriptor, parse_etcd_delete,
	etcd_render_step, { ERR_OK } };

/* `physical` makes no difference: the revisions are gone when the entry is applied. */
static enum grpc_code parse_etcd_compact(struct unary_call *c, const void *request)
{
	const Etcd__CompactionRequest *q = request;

	if (q->revision <= 0)
		return etcd_fail(&c->op->why, ETCD_COMPACTED);
	operation_of_step(c->op, REQUEST_WRITE,
	    &(struct kv_step){
		.kind = STEP_COMPACT, .flags = KV_REVISION, .revision = (uint64_t)q->revision });
	return GRPC_OK;
}

static enum grpc_code render_etcd_compact(struct unary_call *c, const struct answer *a)
{
	if (unary_first_step(a).was_compacted)
		return etcd_fail(&c->op->why, ETCD_COMPACTED);
	unary_put_header(c, a->result.revision);
	return GRPC_OK;
}

const struct unary etcd_compact = { &etcd__compaction_request__descriptor, parse_etcd_compact,
	render_etcd_compact, { ERR_OK } };
