#ifndef WORKER_KV_TXN_TXN_WALK_H
#define WORKER_KV_TXN_TXN_WALK_H

#include "worker/kv/format/format.h"

/* Walks over an encoded txn and describes what it reads and writes, in order, with all nested txns. */

enum access {
	ACCESS_NONE, /* no key: a txn begins, or a step contains one */
	ACCESS_READ, /* also guards, because their outcome reveals the key */
	ACCESS_WRITE,
};

/* What a part concerns. The first is for admins, so a kind of step that nobody has thought about is closed. */
enum subject { SUBJECT_CLUSTER, SUBJECT_KEYS, SUBJECT_LOCKS, SUBJECT_LEASES, SUBJECT_EVENTS };

struct txn_part {
	enum access access;
	enum subject subject;
	enum kv_scope scope;
	struct bytes key, to;
	bool timed; /* in a read, it needs the leader's clock */
	unsigned depth; /* of the txn that it is in; the outermost is 1 */
	/* The decoded guard or step. Both are NULL where a txn begins, which is then well-formed itself. */
	const struct kv_guard *guard;
	const struct kv_step *step;
};

/* Calls `visit` for each part until it returns an error, which txn_walk() then returns. Parts are borrowed for the
 * call. Both branches are walked, whichever will run. A step that contains a nested txn is visited before that txn. A
 * step of an unknown kind counts as a write to every key. ERR_BAD_REQUEST: the txn is malformed from here on. If nobody
 * has checked the txn yet, `visit` must limit the depth, because each level takes some stack. */
enum err txn_walk(struct bytes txn, enum err (*visit)(void *arg, const struct txn_part *part), void *arg);

bool guard_is_about_lock(const struct kv_guard *g);
/* Tells how the `key` and `to` of a step are meant. */
enum kv_scope step_scope(const struct kv_step *s);

#endif
