#ifndef WORKER_REPLICA_REQUESTS_ADMIN_PURGES_H
#define WORKER_REPLICA_REQUESTS_ADMIN_PURGES_H

#include "worker/replica/base/context.h"

/*
 * REQUEST_PURGE and REQUEST_DEFRAGMENT begin a purge of this node (state/purger.h). Their answer is its status when the purge
 * has ended, or an error if that has failed.
 */
void purges_init(struct replica *r);

/* With a deadline, the status comes after a few seconds at most, while the purge goes on. With INSTANT_NEVER it means success. */
void purges_ask(struct replica *r, uint32_t client, uint64_t id, struct instant deadline);
/* Drop one request, or all of a client that has gone. The purge goes on. */
void purges_cancel(struct replica *r, uint32_t client, uint64_t id);
void purges_forget(struct replica *r, uint32_t client);

/* Call it once a turn, before answer_turn(). */
void purges_turn(struct replica *r);
struct instant purges_deadline(const struct replica *r);
/* Does a purge run, or a request wait for one? */
bool purges_are_on(const struct replica *r);

#endif
