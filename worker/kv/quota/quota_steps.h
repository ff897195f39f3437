#ifndef WORKER_KV_QUOTA_QUOTA_STEPS_H
#define WORKER_KV_QUOTA_QUOTA_STEPS_H

#include "worker/kv/txn/run_context.h"

/* Is this step of quotas well-formed, in an operation that does or does not write? */
bool quota_step_is_valid(const struct kv_step *step, bool writes);

/* The steps of quotas (steps.def). They return a refusal, or the table's error. */
enum err step_set_quota(struct run *r, const struct kv_step *step, struct kv_step_result *result);
enum err step_delete_quota(struct run *r, const struct kv_step *step, struct kv_step_result *result);
enum err step_list_quotas(struct run *r, const struct kv_step *step, struct kv_step_result *result);
enum err step_count_quotas(struct run *r, const struct kv_step *step, struct kv_step_result *result);
enum err step_set_alarm(struct run *r, const struct kv_step *step, struct kv_step_result *result);

#endif
