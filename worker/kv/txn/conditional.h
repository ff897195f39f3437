#ifndef WORKER_KV_TXN_CONDITIONAL_H
#define WORKER_KV_TXN_CONDITIONAL_H

#include "worker/kv/txn/run_context.h"

/* The steps that end with a kv_verdict (steps.def). One that does not pass changes nothing, and sets r->failed. */

/* Do the options and fields of a step fit together? True for steps of other kinds. */
bool conditional_is_valid(const struct kv_step *s);

/* They return r->error. */
enum err step_set(struct run *r, const struct kv_step *s, struct kv_step_result *result);
enum err step_delete_if(struct run *r, const struct kv_step *s, struct kv_step_result *result);
enum err step_check(struct run *r, const struct kv_step *s, struct kv_step_result *result);

#endif
