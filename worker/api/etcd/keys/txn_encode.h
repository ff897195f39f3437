#ifndef WORKER_API_ETCD_KEYS_TXN_ENCODE_H
#define WORKER_API_ETCD_KEYS_TXN_ENCODE_H

#include "worker/api/etcd/rpc/unary.h"

enum txn_form {
	TXN_WHOLE,
	TXN_OUTLINE, /* without its ranges (paged_txn.h) */
};

/* What a Txn has, in all its branches and nested txns. */
struct txn_tally {
	size_t writes, ranges;
	size_t serializable; /* of the ranges */
	bool reads_past; /* a range names a revision */
};

/* Checks a Txn, and appends it to c->op->txn as a kv_txn. A failure leaves its text in c->op->why. */
enum grpc_code etcd_encode_txn(
    struct unary_call *c, const Etcd__TxnRequest *q, enum txn_form form, struct txn_tally *tally);

#endif
