#include "worker/api/etcd/keys/overlap.h"
#include "worker/api/etcd/keys/paged_txn.h"
#include "worker/api/etcd/keys/results.h"
#include "worker/api/etcd/keys/txn_encode.h"
#include "worker/api/etcd/served.h"

static enum grpc_code parse_etcd_txn(struct unary_call *c, const void *request)
{
	struct operation *op = c->op;
	struct txn_tally tally;
	enum grpc_code code = etcd_encode_txn(c, request, TXN_WHOLE, &tally);

	if (code != GRPC_OK ||
	    (tally.writes > 1 && (code = etcd_check_overlaps(buf_bytes(&op->txn), &op->why)) != GRPC_OK))
		return code;
	/* Each node has a window of its own, so the nodes would not agree on the result. */
	if (tally.writes > 0 && tally.reads_past)
		return etcd_fail_with(&op->why, GRPC_UNIMPLEMENTED,
		    "a Txn that may write cannot read at a revision; read that with a Range before");
	op->kind = tally.writes > 0 ? REQUEST_WRITE : REQUEST_READ;
	if (tally.writes == 0 && tally.ranges > 0 && tally.serializable == tally.ranges)
		op->level = LEVEL_STALE;
	if (tally.writes == 0 && tally.ranges > 0)
		paged_txn_keep(c, request);
	return GRPC_OK;
}

static enum grpc_code render_etcd_txn(struct unary_call *c, const struct answer *a)
{
	Etcd__Header header = unary_header(c, a->result.revision);

	if (paged_txn_applies(c, a))
		return paged_txn_render(c, a);
	if (a->error != ERR_OK && a->error != ERR_CONDITION)
		return etcd_fail_for(&c->op->why, a);
	etcd_put_txn_response(c->out, &header, &a->result);
	return GRPC_OK;
}

const struct unary etcd_txn = { &etcd__txn_request__descriptor, parse_etcd_txn, render_etcd_txn,
	{ ERR_CONDITION, ERR_TOO_LARGE, ERR_COMPACTED } };
