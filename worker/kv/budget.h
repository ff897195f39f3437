#ifndef WORKER_KV_BUDGET_H
#define WORKER_KV_BUDGET_H

#include "worker/kv/state.h"

/* What one txn has used of its limits, nested txns included. Begin with zeroed memory. Each function returns ERR_TOO_LARGE
 * when a limit is exceeded, and notes which one. */
struct budget {
	size_t visits, deleted, deleted_bytes;
	enum kv_bound exceeded;
	uint64_t too_many; /* which deleted key exceeded it, counted from 1; 0: it was no deletion */
};

enum err budget_exceed(struct budget *b, enum kv_bound bound);
/* Counts a key that a scan visits. */
enum err budget_visit(struct budget *b, const struct kv *kv);
/* Counts a key that a scan visits and deletes; `bytes` is the size of key and record, as far as the limit counts it. */
enum err budget_delete(struct budget *b, const struct kv *kv, size_t bytes);
/* Checks what kv's view has cost so far. Call it after each step. */
enum err budget_check_view(struct budget *b, const struct kv *kv);

#endif
