#include "worker/api/etcd/keys/paged_txn.h"

#include <stdlib.h>

#include "worker/api/etcd/keys/txn_encode.h"
#include "worker/api/etcd/served.h"

/* A txn whose branch is being read: the whole request, or a nested one. */
struct open_branch {
	Etcd__RequestOp **ops;
	size_t left;
	struct reader nested; /* the results of the outline for its nested txns */
	struct buf response;
	struct open_branch *outer;
};

struct paged_txn {
	struct buf request, outline; /* the encoded Txn, and the results of the outline's steps */
	enum read_level level;
	struct proto_memory memory; /* it is empty until the Txn has turned out too large */
	const Etcd__TxnRequest *decoded;
	uint64_t revision; /* of the outline; 0: it has not come yet */
	struct open_branch *branch; /* the innermost */
	struct unary_call range; /* the branch's first operation, while that is under way */
	struct buf range_response;
	size_t done_bytes; /* of the responses to all earlier ranges */
};

static void close_branch(struct paged_txn *t)
{
	struct open_branch *b = t->branch;

	t->branch = b->outer;
	buf_free(&b->response);
	free(b);
}

static void free_paged_txn(void *state)
{
	struct paged_txn *t = state;

	while (t->branch != NULL)
		close_branch(t);
	unary_fini(&t->range);
	proto_memory_free(&t->memory);
	buf_free(&t->request);
	buf_free(&t->outline);
	buf_free(&t->range_response);
	free(t);
}

void paged_txn_keep(struct unary_call *c, const Etcd__TxnRequest *q)
{
	struct paged_txn *t = xcalloc(1, sizeof(*t));

	proto_pack(&t->request, &q->base);
	t->level = c->op->level;
	c->state = t;
	c->free_state = free_paged_txn;
	c->held = t->request.size;
}

bool paged_txn_applies(const struct unary_call *c, const struct answer *a)
{
	const struct paged_txn *t = c->state;

	return t != NULL && (t->decoded != NULL || a->result.error == ERR_TOO_LARGE);
}

/* --- the outline --- */

/* Returns NULL if the txns that were decoded so far need too much memory together. */
static const Etcd__TxnRequest *decode_kept_txn(struct paged_txn *t, struct bytes encoded)
{
	return proto_unpack(&t->memory, &etcd__txn_request__descriptor, encoded);
}

static enum grpc_code ask_for_outline(struct paged_txn *t, struct unary_call *c)
{
	struct txn_tally tally;

	if ((t->decoded = decode_kept_txn(t, buf_bytes(&t->request))) == NULL)
		return etcd_fail(&c->op->why, ETCD_TOO_LARGE);
	c->op->kind = REQUEST_READ;
	c->op->level = t->level;
	c->asks = true;
	return etcd_encode_txn(c, t->decoded, TXN_OUTLINE, &tally);
}

/* --- the branches --- */

static void open_branch(
    struct paged_txn *t, const Etcd__TxnRequest *q, const struct kv_result *outline, Etcd__Header header)
{
	Etcd__TxnResponse summary = ETCD__TXN_RESPONSE__INIT;
	struct open_branch *b = xmalloc(sizeof(*b));

	summary.header = &header;
	summary.succeeded = outline->error == ERR_OK && !outline->otherwise;
	*b = (struct open_branch){ .ops = summary.succeeded ? q->success : q->failure,
		.left = summary.succeeded ? q->n_success : q->n_failure,
		.nested = reader_of(outline->steps),
		.outer = t->branch };
	proto_pack(&b->response, &summary.base);
	t->branch = b;
}

static bool open_nested_branch(struct paged_txn *t)
{
	const Etcd__TxnRequest *q = decode_kept_txn(t, proto_bytes(t->branch->ops[0]->txn));
	struct kv_step_result step = { 0 };
	struct kv_result outline;
	struct reader r;

	proto_memory_release(&t->memory, t->branch->ops[0]->txn);
	kv_step_result_get(&t->branch->nested, &step);
	r = reader_of(step.records);
	kv_result_get(&r, &outline);
	if (q != NULL)
		open_branch(t, q, &outline, (Etcd__Header)ETCD__HEADER__INIT);
	return q != NULL;
}

/* Adds the response of the branch's first operation, and moves on to the next operation. */
static void finish_branch_op(struct open_branch *b, struct bytes response)
{
	Etcd__ResponseOp op = ETCD__RESPONSE_OP__INIT, *list = &op;
	Etcd__TxnResponse part = ETCD__TXN_RESPONSE__INIT;

	*(b->ops[0]->request_case == ETCD__REQUEST_OP__REQUEST_TXN ? &op.txn : &op.range) =
	    proto_data(response);
	part.n_responses = 1;
	part.responses = &list;
	proto_pack(&b->response, &part.base);
	b->ops++;
	b->left--;
}

static enum grpc_code begin_paged_range(struct paged_txn *t, struct unary_call *c)
{
	Etcd__RangeRequest q = *t->branch->ops[0]->range;

	/* The past is the same on every node, so it needs no round with the leader. */
	q.serializable = true;
	if (q.revision <= 0)
		q.revision = (int64_t)t->revision;
	t->range = *c;
	t->range.out = &t->range_response;
	t->range.state = NULL;
	t->range.held = 0;
	c->asks = true;
	operation_clear(c->op);
	return etcd_range.parse(&t->range, &q);
}

/* Goes on to the next range, or to the end. */
static enum grpc_code advance_paged_txn(struct paged_txn *t, struct unary_call *c)
{
	while (t->branch->left > 0 || t->branch->outer != NULL) {
		if (t->branch->left == 0) {
			finish_branch_op(t->branch->outer, buf_bytes(&t->branch->response));
			close_branch(t);
		} else if (t->branch->ops[0]->request_case != ETCD__REQUEST_OP__REQUEST_TXN) {
			return begin_paged_range(t, c);
		} else if (!open_nested_branch(t)) {
			return etcd_fail(&c->op->why, ETCD_TOO_LARGE);
		}
	}
	buf_append(c->out, buf_bytes(&t->branch->response));
	return GRPC_OK;
}

static enum grpc_code on_outline(struct paged_txn *t, struct unary_call *c, const struct answer *a)
{
	struct kv_result outline = a->result;

	if (a->error != ERR_OK && a->error != ERR_CONDITION)
		return etcd_fail_for(&c->op->why, a);
	t->revision = outline.revision;
	buf_append(&t->outline, outline.steps);
	outline.steps = buf_bytes(&t->outline);
	open_branch(t, t->decoded, &outline, unary_header(c, t->revision));
	return advance_paged_txn(t, c);
}

static enum grpc_code on_paged_range(struct paged_txn *t, struct unary_call *c, const struct answer *a)
{
	enum grpc_code code;

	if (a->error == ERR_COMPACTED && t->branch->ops[0]->range->revision <= 0)
		return etcd_fail_with(&c->op->why, GRPC_UNAVAILABLE,
		    "the revision of this txn was dropped while it was read ([window]); repeat it");
	t->range.op = c->op;
	t->range.room = SIZE_MAX; /* the limit applies to the whole Txn, not to this range */
	if ((code = unary_render(&etcd_range, &t->range, a)) != GRPC_OK)
		return code;
	/* A response is copied into the one around it. */
	c->held =
	    t->request.size + t->memory.total + t->range.held + 2 * (t->done_bytes + t->range_response.size);
	if (t->range.asks) {
		c->asks = true;
		return GRPC_OK;
	}
	/* The response has a header with the node's present revision already. In protobuf a later field overrides an earlier one. */
	unary_put_header(&t->range, t->revision);
	finish_branch_op(t->branch, buf_bytes(&t->range_response));
	t->done_bytes += t->range_response.size;
	buf_free(&t->range_response);
	unary_fini(&t->range);
	return advance_paged_txn(t, c);
}

enum grpc_code paged_txn_render(struct unary_call *c, const struct answer *a)
{
	struct paged_txn *t = c->state;

	if (t->decoded == NULL)
		return ask_for_outline(t, c);
	return t->revision == 0 ? on_outline(t, c, a) : on_paged_range(t, c, a);
}
