#include "worker/api/etcd/keys/txn_encode.h"

#include "worker/api/etcd/keys/steps.h"

/* A Txn that is being written to op->txn. */
struct txn_draft {
	struct unary_call *call;
	struct proto_memory *memory; /* of the innermost nested txn; empty outside of them */
	enum txn_form form;
	size_t steps, guards, nesting;
	struct txn_tally *tally;
};

static enum grpc_code encode_txn(
    struct txn_draft *d, const Etcd__TxnRequest *q, size_t most, struct buf *out);

static enum grpc_code encode_range_op(struct txn_draft *d, const Etcd__RangeRequest *q, struct buf *out)
{
	struct kv_selection selection;
	struct buf encoded = { 0 };
	struct kv_step step;
	enum grpc_code code = etcd_range_step(d->call->op, q, &step, &selection);

	if (code != GRPC_OK)
		return code;
	d->tally->ranges++;
	d->tally->serializable += q->serializable != 0;
	d->tally->reads_past |= step.revision != 0;
	if (step.kind == STEP_SELECT) {
		kv_selection_put(&encoded, &selection);
		step.value = buf_bytes(&encoded);
		step.limit = q->limit > 0 && q->limit <= UINT32_MAX ? (uint32_t)q->limit : 0;
	}
	kv_step_put(out, &step);
	buf_free(&encoded);
	return GRPC_OK;
}

/* Each level has a copy of all levels below it. That is freed as soon as it is decoded, so the copies do not add up. */
static enum grpc_code encode_nested_op(
    struct txn_draft *d, ProtobufCBinaryData message, size_t most, struct buf *out)
{
	struct proto_memory *outer = d->memory, memory = { .total = outer->total };
	struct buf nested = { 0 };
	void *request;
	enum grpc_code code =
	    unary_unpack(d->call, &memory, &etcd__txn_request__descriptor, proto_bytes(message), &request);

	memory.total -= proto_memory_release(outer, message);
	d->memory = &memory;
	d->nesting++;
	if (code == GRPC_OK && (code = encode_txn(d, request, most, &nested)) == GRPC_OK)
		kv_step_put(out, &(struct kv_step){ .kind = STEP_TXN, .value = buf_bytes(&nested) });
	d->nesting--;
	d->memory = outer;
	proto_memory_free(&memory);
	buf_free(&nested);
	return code;
}

static enum grpc_code encode_op(struct txn_draft *d, const Etcd__RequestOp *q, size_t most, struct buf *out)
{
	struct operation *op = d->call->op;
	enum grpc_code code;
	struct kv_step step;

	switch (q->request_case) {
	case ETCD__REQUEST_OP__REQUEST_RANGE:
		return d->form == TXN_OUTLINE ? GRPC_OK : encode_range_op(d, q->range, out);
	case ETCD__REQUEST_OP__REQUEST_TXN:
		return encode_nested_op(d, q->txn, most, out);
	case ETCD__REQUEST_OP__REQUEST_PUT:
		code = etcd_put_step(op, q->put, &step);
		break;
	case ETCD__REQUEST_OP__REQUEST_DELETE_RANGE:
		code = etcd_delete_step(op, q->delete_range, &step);
		break;
	default:
		return etcd_fail(&op->why, ETCD_KEY_NOT_FOUND);
	}
	d->tally->writes++;
	kv_step_put(out, &step);
	return code;
}

/* The three parts of a kv_txn are written in place, each behind its length. */
static size_t begin_txn_part(struct buf *out)
{
	wire_put_u32(out, 0);
	return out->size;
}

static void end_txn_part(struct buf *out, size_t at)
{
	wire_store_u32(out->data + at - sizeof(uint32_t), (uint32_t)(out->size - at));
}

static enum grpc_code encode_branch(
    struct txn_draft *d, Etcd__RequestOp *const *ops, size_t count, size_t most, struct buf *out)
{
	size_t at = begin_txn_part(out);
	enum grpc_code code = GRPC_OK;

	for (size_t i = 0; i < count && code == GRPC_OK; i++)
		code = encode_op(d, ops[i], most, out);
	end_txn_part(out, at);
	return code;
}

/* `most` limits the compares, and the operations of a branch. A nested txn gets what the longest of these lists leaves of it. */
static enum grpc_code encode_txn(struct txn_draft *d, const Etcd__TxnRequest *q, size_t most, struct buf *out)
{
	size_t longest = q->n_success > q->n_failure ? q->n_success : q->n_failure, at = begin_txn_part(out);
	enum grpc_code code;

	longest = q->n_compare > longest ? q->n_compare : longest;
	d->guards += q->n_compare;
	d->steps += q->n_success + q->n_failure;
	if (longest > most || d->guards > KV_TXN_STEPS_MAX || d->steps > KV_TXN_STEPS_MAX ||
	    d->nesting == KV_TXN_DEPTH_MAX)
		return etcd_fail(&d->call->op->why, ETCD_TOO_MANY_OPS);
	for (size_t i = 0; i < q->n_compare; i++) {
		struct kv_guard guard;

		if ((code = etcd_compare_guard(d->call->op, q->compare[i], &guard)) != GRPC_OK)
			return code;
		kv_guard_put(out, &guard);
	}
	end_txn_part(out, at);
	code = encode_branch(d, q->success, q->n_success, most - longest, out);
	return code != GRPC_OK ? code : encode_branch(d, q->failure, q->n_failure, most - longest, out);
}

enum grpc_code etcd_encode_txn(
    struct unary_call *c, const Etcd__TxnRequest *q, enum txn_form form, struct txn_tally *tally)
{
	struct proto_memory outermost = { 0 };
	struct txn_draft d = { .call = c, .memory = &outermost, .form = form, .tally = tally };

	*tally = (struct txn_tally){ 0 };
	return encode_txn(&d, q, c->op->limits->etcd_txn_ops, &c->op->txn);
}
