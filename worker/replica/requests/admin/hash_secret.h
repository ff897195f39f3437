#ifndef WORKER_REPLICA_REQUESTS_ADMIN_HASH_SECRET_H
#define WORKER_REPLICA_REQUESTS_ADMIN_HASH_SECRET_H

#include "worker/replica/base/context.h"

/* The leader proposes the secret of hash_digest.h while access control is on and has none. */
void hash_secret_init(struct replica *r);

/* Call it once a turn, before raft runs. */
void hash_secret_turn(struct replica *r);
/* Is access control on, while the state has no secret? */
bool hash_secret_is_missing(const struct replica *r);

#endif
