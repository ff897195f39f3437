#include "worker/api/etcd/keys/range_read.h"
#include "worker/api/etcd/keys/results.h"
#include "worker/api/etcd/keys/steps.h"
#include "worker/api/etcd/served.h"

static enum grpc_code parse_etcd_range(struct unary_call *c, const void *request)
{
	const Etcd__RangeRequest *q = request;
	struct kv_selection selection;
	struct kv_step step;
	enum grpc_code code = etcd_range_step(c->op, q, &step, &selection);

	if (code != GRPC_OK)
		return code;
	c->op->level = q->serializable ? LEVEL_STALE : LEVEL_LINEARIZABLE;
	if (step.kind == STEP_GET) {
		operation_of_step(c->op, REQUEST_READ, &step);
		return GRPC_OK;
	}
	c->state = range_read_new(q, &step, &selection, false);
	c->free_state = range_read_free;
	range_read_ask(c->state, c);
	return GRPC_OK;
}

static enum grpc_code render_etcd_range(struct unary_call *c, const struct answer *a)
{
	struct range_read *l = c->state;
	enum grpc_code code;
	uint64_t rest;

	if (l == NULL)
		return a->error == ERR_OK ? etcd_render_step(c, a) : etcd_fail_for(&c->op->why, a);
	if (l->phase == RANGE_COLLECTING && l->pager.revision == 0)
		unary_put_header(c, a->result.revision);
	code = range_read_receive(l, c, a);
	c->held = range_read_held(l);
	if (code != GRPC_OK || l->phase != RANGE_MEASURED)
		return code;
	rest = range_read_rest(l);
	if (l->records_left > 0 && c->out->size + rest > RANGE_COLLECTED_BYTES &&
	    (code = unary_announce(c, rest)) != GRPC_OK)
		return code;
	range_read_send(l, c);
	return GRPC_OK;
}

const struct unary etcd_range = { &etcd__range_request__descriptor, parse_etcd_range, render_etcd_range,
	{ ERR_COMPACTED } };

/* Only the last chunk has the header, with the revision of the first. */
static enum grpc_code render_range_chunk(struct unary_call *c, const struct answer *a)
{
	struct range_read *l = c->state;
	enum grpc_code code;

	if (l == NULL)
		return render_etcd_range(c, a);
	l->in_chunks = true;
	code = range_read_receive(l, c, a);
	c->held = range_read_held(l);
	if (code == GRPC_OK && l->phase == RANGE_MEASURED)
		range_read_send(l, c);
	if (!c->asks)
		unary_put_header(c, l->names_revision ? a->result.revision : l->revision);
	return code;
}

const struct unary etcd_range_stream = { &etcd__range_request__descriptor, parse_etcd_range,
	render_range_chunk, { ERR_COMPACTED } };
