#ifndef WORKER_KV_TXN_KEY_STEPS_H
#define WORKER_KV_TXN_KEY_STEPS_H

#include "worker/kv/txn/run_context.h"

/* The steps that put, delete or get keys without a condition (steps.def). Errors: refusals of the txn, and those of the table. */
enum err step_put(struct run *r, const struct kv_step *s, struct kv_step_result *result);
enum err step_delete(struct run *r, const struct kv_step *s, struct kv_step_result *result);
enum err step_delete_range(struct run *r, const struct kv_step *s, struct kv_step_result *result);
enum err step_get(struct run *r, const struct kv_step *s, struct kv_step_result *result);
enum err step_lookup(struct run *r, const struct kv_step *s, struct kv_step_result *result);

#endif
