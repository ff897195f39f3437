#ifndef WORKER_API_CONSUL_TXN_H
#define WORKER_API_CONSUL_TXN_H

#include "worker/api/consul/verb.h"
#include "worker/api/dialect.h"

/* PUT /v1/txn. txn.c makes one step of each operation, and txn_result.c renders what they have done. */
enum err consul_parse_txn(const struct request *q, struct bytes rest, struct operation *op);
void consul_render_txn(const struct answer *a, struct response *out);
void consul_txn_error(const struct answer *a, struct response *out);

/* note.variant of a txn that is refused, because an operation has no key. */
#define TXN_LACKS_KEY 1

/* note.list has the operations without their values, for the sentences about those that fail, and for `get-or-empty`. */
void consul_txn_note(struct buf *list, struct bytes verb, const struct consul_op *o);
bool consul_op_lacks_key(const struct consul_op *o);

#endif
