#ifndef TESTS_COMMON_KV_STEPS_H
#define TESTS_COMMON_KV_STEPS_H

#include "worker/kv/kv.h"

/* More builders like those of kv.h, for steps over a prefix. */

static inline void kv_delete_prefix_step(struct buf *out, struct bytes prefix)
{
	kv_step_put(out, &(struct kv_step){ .kind = STEP_DELETE_RANGE, .key = prefix });
}

/* Deletes the first keys of the prefix, at most `limit`; 0: all of them. */
static inline void kv_delete_first_step(struct buf *out, struct bytes prefix, uint32_t limit)
{
	kv_step_put(out, &(struct kv_step){ .kind = STEP_DELETE_RANGE, .key = prefix, .limit = limit });
}

static inline void kv_range_step(
    struct buf *out, struct bytes prefix, struct bytes after, uint32_t limit, bool keys_only)
{
	kv_step_put(out, &(struct kv_step){ .kind = STEP_RANGE,
			     .key = prefix,
			     .after = after,
			     .limit = limit,
			     .flags = keys_only ? KV_KEYS_ONLY : 0 });
}

#endif
