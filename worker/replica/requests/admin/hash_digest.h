#ifndef WORKER_REPLICA_REQUESTS_ADMIN_HASH_DIGEST_H
#define WORKER_REPLICA_REQUESTS_ADMIN_HASH_DIGEST_H

#include "worker/replica/base/context.h"

/*
 * Two readings of the state hash would let a caller test guesses of the write between them. So a caller who may not read all keys
 * gets an HMAC in its place (docs/decisions/0084).
 */

/* Returns an encoded status as this caller may see it. That borrows from `status` or from `keyed`, which is filled only if it is
 * empty. So one buffer serves all callers of one status. `can_judge` is gate_can_judge(). */
struct bytes hash_digest_guard(
    const struct replica *r, bool can_judge, struct kv_caller caller, struct bytes status, struct buf *keyed);

#endif
