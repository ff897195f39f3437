#ifndef WORKER_API_QUOTA_REFUSAL_H
#define WORKER_API_QUOTA_REFUSAL_H

#include "worker/kv/format/format.h"

/* A write that a quota has refused. */

/* Decodes the reason, which borrows from the result. Its cause is 0 if the result has none. */
static inline struct kv_quota_refusal quota_refusal_of(const struct kv_result *result)
{
	struct reader reader = reader_of(result->steps);
	struct kv_quota_refusal refusal;
	struct kv_step_result step;

	kv_step_result_get(&reader, &step);
	reader = reader_of(step.records);
	return result->error == ERR_QUOTA && kv_quota_refusal_get(&reader, &refusal)
		   ? refusal
		   : (struct kv_quota_refusal){ 0 };
}

/* Is it [state] quota or its alarm, and not the quota of a prefix? */
static inline bool quota_refusal_is_of_state(const struct kv_quota_refusal *refusal)
{
	return refusal->cause == QUOTA_STATE || refusal->cause == QUOTA_ALARM;
}

/* Appends a sentence of less than 512 bytes, which is safe for a terminal. */
void quota_refusal_put_sentence(const struct kv_quota_refusal *refusal, struct buf *to);

#endif
