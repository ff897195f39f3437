#ifndef WORKER_KV_TXN_RUN_H
#define WORKER_KV_TXN_RUN_H

#include "worker/kv/txn/run_context.h"

/* Runs a txn that was checked, and appends its encoded kv_result. If the txn is refused, *done is false, the result is the
 * refusal alone, and the changes are cleared. The error returned is the table's, or ERR_BUSY if slice_end() says so. */
enum err run_txn(
    struct kv *kv, struct bytes txn, const struct run_entry *entry, struct buf *result, bool *done);

#endif
