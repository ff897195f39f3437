#ifndef WORKER_KV_TXN_SELECT_H
#define WORKER_KV_TXN_SELECT_H

#include "worker/kv/txn/run_context.h"

/* Is this the `value` of a STEP_SELECT? */
bool selection_is_valid(struct bytes encoded);
/* STEP_SELECT, on what the view shows. Errors: ERR_TOO_LARGE, and the table's. */
enum err step_select(struct run *r, const struct kv_step *s, struct kv_step_result *result);

#endif
