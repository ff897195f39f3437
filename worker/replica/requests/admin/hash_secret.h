#ifndef WORKER_REPLICA_REQUESTS_ADMIN_HASH_SECRET_H
#define WORKER_REPLICA_REQUESTS_ADMIN_HASH_SECRET_H

#include "worker/replica/base/context.h"

/*
 * Two readings of the state hash would let a caller test guesses of the write between them. So a caller who may not read all keys
 * gets an HMAC in its place (docs/decisions/0084). The leader proposes the secret of that while access control is on and has none.
 */
void hash_secret_init(struct replica *r);
void hash_secret_fini(struct replica *r);

/* Call it once a turn, before raft runs. */
void hash_secret_turn(struct replica *r);

/* Returns an encoded status as this caller may see it. That borrows from `status` or from `keyed`, which is filled only if it is
 * empty. So one buffer serves all callers of one status. */
struct bytes hash_secret_guard(
    const struct replica *r, struct kv_caller caller, struct bytes status, struct buf *keyed);

#endif
