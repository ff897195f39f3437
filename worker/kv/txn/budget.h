#ifndef WORKER_KV_TXN_BUDGET_H
#define WORKER_KV_TXN_BUDGET_H

#include "worker/kv/state.h"

/* What one txn has used of its limits, nested txns included. Begin with zeros, and the room. Each function returns ERR_TOO_LARGE
 * when a limit is exceeded, and notes which one. */
struct budget {
	size_t visits, deleted;
	uint64_t deleted_bytes, deleted_value_bytes; /* of keys and records: all but the values, and those */
	uint64_t room, needed_room;
	const struct quota *last_quota; /* for allowance_for_quotas() */
	size_t exempt_bytes; /* of the result, by budget_exempt_large() */
	struct audience
	    audience; /* of the result, whose bylines count towards no limit but KV_LARGE_RESULT_BYTES_MAX */
	enum kv_bound exceeded;
	uint64_t too_many; /* which deleted key exceeded it, counted from 1; 0: it was no deletion */
};

enum err budget_exceed(struct budget *b, enum kv_bound bound);
/* Counts a key that a scan visits. */
enum err budget_visit(struct budget *b, const struct kv *kv);
/* Counts a key that a scan visits and deletes. */
enum err budget_delete(
    struct budget *b, const struct kv *kv, struct bytes key, struct bytes row, const struct record *decoded);
/* May a delete within KV_SMALL_DELETE_* exceed the room? From FEATURE_LEVEL_ALLOWANCES on only if that is 0, which says that a
 * state has not been rebuilt yet. */
bool budget_exempts_small(const struct budget *b, const struct kv *kv);
/* Call this with the size of each key or page in the result. It must be readable whatever the size of its values. So the first that
 * a large value has swollen does not count towards the limit. */
void budget_exempt_large(struct budget *b, const struct kv *kv, size_t bytes);
/* Checks the size of the result so far. */
enum err budget_check_result(struct budget *b, const struct kv *kv, size_t bytes);
/* Checks what kv's view has cost so far. Call it after each step. */
enum err budget_check_view(struct budget *b, const struct kv *kv);

#endif
