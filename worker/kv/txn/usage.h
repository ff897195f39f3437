#ifndef WORKER_KV_TXN_USAGE_H
#define WORKER_KV_TXN_USAGE_H

#include "worker/kv/txn/run_context.h"

/*
 * STEP_USAGE: adds up one page of keys by folder, and names the largest. It reads rows and no value files, and leaves out what the
 * caller may not read. Errors: those of the view.
 */
enum err step_usage(struct run *r, const struct kv_step *s, struct kv_step_result *result);

#endif
