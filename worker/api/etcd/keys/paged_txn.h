#ifndef WORKER_API_ETCD_KEYS_PAGED_TXN_H
#define WORKER_API_ETCD_KEYS_PAGED_TXN_H

#include "worker/api/etcd/rpc/unary.h"

/*
 * A Txn that only reads, and that is too large for one read of the state machine. Its *outline* is read first: the compares,
 * without any range. That gives a revision and the branches. Then all ranges of those are measured at that revision, and
 * then they are sent.
 */

/* Keeps a copy of a valid request in c->state. Call it when c->op is the whole Txn. */
void paged_txn_keep(struct unary_call *c, const Etcd__TxnRequest *q);
/* Is this answer for paged_txn_render()? */
bool paged_txn_applies(const struct unary_call *c, const struct answer *a);
enum grpc_code paged_txn_render(struct unary_call *c, const struct answer *a);

#endif
