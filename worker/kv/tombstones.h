#ifndef WORKER_KV_TOMBSTONES_H
#define WORKER_KV_TOMBSTONES_H

#include "worker/kv/txn/run_context.h"

/*
 * TABLE_TOMBSTONES: when keys were last deleted, in bounded space (docs/decisions/0057). An answer may be too high, because keys
 * share slots. It is never too low, never falls, and is at least 1.
 *
 * A key belongs to one of 4,096 rows, by its first byte and a hash of its first folder. There it has a slot on each level, by
 * the hashes of its first three folders and of the whole key. A deletion writes its revision into all four.
 */

/* Call it after the last step of a txn. Notes the keys that it has deleted. */
void tombstones_follow(struct run *r);
/* Returns a revision after which this key has not been deleted. */
uint64_t tombstones_of_key(struct run *r, struct bytes key);
/* Returns r->error. */
enum err step_last_change(struct run *r, const struct kv_step *s, struct kv_step_result *said);

#endif
