#ifndef WORKER_KV_RUN_H
#define WORKER_KV_RUN_H

#include "worker/kv/state.h"

/* Runs a txn that was checked, and appends its encoded kv_result. Without `changes` (NULL) it only reads. If the txn is
 * refused, *done is false, the result is the refusal alone, and `changes` is cleared. `for_token`: the result will be kept,
 * so it has a lower limit. The error returned is the table's. */
enum err run_txn(struct kv *kv, struct bytes txn, struct kv_changes *changes, bool for_token,
    struct buf *result, bool *done);

#endif
