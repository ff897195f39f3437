#ifndef WORKER_REPLICA_REQUESTS_ADMIN_PURGES_H
#define WORKER_REPLICA_REQUESTS_ADMIN_PURGES_H

#include "worker/replica/base/context.h"

/*
 * REQUEST_PURGE and REQUEST_DEFRAGMENT begin a purge of this node (state/purger.h). Their answer is its status, when the purge
 * has ended, or after a few seconds while it goes on.
 */
void purges_init(struct replica *r);
void purges_fini(struct replica *r);

/* `tells_failure`: a purge that fails meanwhile makes the answer an error. */
void purges_ask(struct replica *r, uint32_t client, uint64_t id, bool tells_failure, struct instant deadline);
/* Drops the requests of a client that has gone. */
void purges_forget(struct replica *r, uint32_t client);

/* Call it once a turn, before answer_turn(). */
void purges_turn(struct replica *r);
struct instant purges_deadline(const struct replica *r);

#endif
