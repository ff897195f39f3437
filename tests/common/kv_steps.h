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

/* Turns a STEP_RANGE into a STEP_SELECT in the same direction. `bounds` are the least and the most create revision, then the same
 * for modify. The step borrows from `room`. */
static inline void kv_range_to_select(
    struct kv_step *s, uint8_t order, bool count_only, const uint64_t bounds[4], struct buf *room)
{
	kv_selection_put(room, &(struct kv_selection){ .order = order,
				   .descending = (s->flags & KV_REVERSE) != 0,
				   .count_only = count_only,
				   .create_least = bounds[0],
				   .create_most = bounds[1],
				   .modify_least = bounds[2],
				   .modify_most = bounds[3] });
	s->kind = STEP_SELECT;
	s->flags &= (uint8_t)~KV_REVERSE;
	s->after.size = 0;
	s->value = buf_bytes(room);
}

/* Makes a put keep the value (1), the lease (2), or both (3). */
static inline void kv_put_to_keeping(struct kv_step *s, uint64_t what)
{
	s->flags |= KV_EXTENDED;
	s->options = (uint16_t)(KV_KEEP_VALUE * what);
	if ((s->options & KV_KEEP_VALUE) != 0)
		s->value.size = s->content_type.size = 0;
}

#endif
