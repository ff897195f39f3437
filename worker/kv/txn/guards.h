#ifndef WORKER_KV_TXN_GUARDS_H
#define WORKER_KV_TXN_GUARDS_H

#include "worker/kv/txn/run_context.h"

/* Evaluates checked guards on kv's view, up to the first one that does not hold. That one is described in *head
 * (`failed_guard`, `present`), and the result is ERR_CONDITION or ERR_FENCE.
 * Other errors are those of the budget and the table. */
enum err guards_evaluate(struct run *r, struct bytes guards, struct kv_result *head);

#endif
