#ifndef WORKER_REPLICA_MEMBERS_LOGIN_RING_H
#define WORKER_REPLICA_MEMBERS_LOGIN_RING_H

#include "common/ipc/ipc.h"

/*
 * The newest keys of logins, ordered by epoch and turn. The first is the present one, and the others are retired. Of two keys for
 * the same turn the older one wins, so members that exchange their rings end with the same, in any order. Zeroed memory is empty.
 */
struct login_ring {
	size_t count;
	struct ipc_login_key keys[IPC_LOGIN_KEYS_MAX];
};

/* Adds the keys of `from`, but none if its present key is beyond `epoch`: a retired one would become the present key here.
 * Returns true if the ring has changed. */
bool login_ring_merge(struct login_ring *ring, const struct login_ring *from, uint64_t epoch);
/* Borrows the array of keys. */
struct bytes login_ring_bytes(const struct login_ring *ring);

void login_ring_put(struct buf *out, const struct login_ring *ring);
/* Returns false if it is malformed or empty. */
bool login_ring_get(struct bytes encoded, struct login_ring *out);

#endif
