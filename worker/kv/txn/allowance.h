#ifndef WORKER_KV_TXN_ALLOWANCE_H
#define WORKER_KV_TXN_ALLOWANCE_H

#include "worker/kv/kv.h"

/*
 * What a write may take of the disk (docs/decisions/0065). A command carries an *allowance*, so that nodes can tell before they
 * apply it whether it fits. Its *cost* is known only at apply. If that exceeds the allowance, every node refuses the command
 * with ERR_ALLOWANCE and names the cost, and the origin tries again with more.
 *
 * Both are bytes in value files, the B-tree, its log and the window. They leave out the command itself in the Raft log.
 */

struct quota;

/* What the steps of a checked txn say about its cost. */
struct allowance_estimate {
	uint64_t bytes; /* enough, unless the txn writes much more than it carries */
	bool adds; /* a step may add to the state. Without one, the txn may use the reserve of a full disk */
	uint64_t steps;
	bool returns_records; /* so its result may be far larger than itself */
};
struct allowance_estimate allowance_estimate(struct bytes txn);

/* Returns at least what the state grows by when it remembers the answer of a command that has got its allowance. */
uint64_t allowance_for_answer(const struct kv_command *c, const struct allowance_estimate *estimate);

/* The cost of these changes. It is the same on every node, wherever that keeps its values. */
uint64_t allowance_cost(const struct kv_changes *changes);
/* Returns at least what the rows of the quotas around a key add to the cost of changing it. An entry writes each row once, so this
 * leaves out the quotas around the key of the last call. It remembers them in *last, which begins as NULL. */
uint64_t allowance_for_quotas(const struct kv *kv, struct bytes key, const struct quota **last);

/* If this encoded kv_result refuses a command for its allowance, returns the command's cost; otherwise 0. */
uint64_t allowance_exceeded(struct bytes result);

#endif
