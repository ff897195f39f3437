#ifndef WORKER_API_CONSUL_TXN_H
#define WORKER_API_CONSUL_TXN_H

#include "worker/api/call.h"
#include "worker/api/consul/verb.h"

/* PUT /v1/txn. txn.c makes one step of each operation, txn_call.c sends their results, and txn_result.c says why they have
 * failed. */
enum err consul_parse_txn(const struct request *q, struct bytes rest, struct operation *op);
extern const struct call_ops consul_txn_call;
void consul_txn_error(const struct answer *a, struct response *out);

/* note.variant of a txn that is refused, because an operation has no key. */
#define TXN_LACKS_KEY 1

/* note.list has the operations without their values, for the sentences about those that fail, and for `get-or-empty`. */
void consul_txn_note(struct buf *list, struct bytes verb, const struct consul_op *o);
bool consul_op_lacks_key(const struct consul_op *o);

/* An operation, and what has become of it. */
struct txn_outcome {
	struct bytes verb;
	struct consul_op op;
	struct kv_step_result step;
	enum kv_verdict verdict;
};

/* Goes through the operations and their results. A txn that was not sent has no results. */
struct txn_outcomes {
	struct reader list, steps;
};

/* Returns false at the end. The outcome borrows from both readers. */
bool consul_next_outcome(struct txn_outcomes *all, struct txn_outcome *out);
/* Appends what follows "Errors" in the response. */
void consul_put_txn_end(struct buf *to, const struct answer *a);

#endif
