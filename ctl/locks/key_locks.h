#ifndef CTL_LOCKS_KEY_LOCKS_H
#define CTL_LOCKS_KEY_LOCKS_H

#include "ctl/client/doc.h"

/*
 * The locks of etcd's and Consul's clients, which are keys with a lease. A client of etcd puts NAME/LEASE, with the lease in
 * hexadecimal, and the oldest such key holds the lock. A client of Consul acquires NAME or NAME/.lock with its session.
 *
 * A lock has the members of one in GET /v1/locks, with the key's revision as its token and a description as its value. It also
 * has `api`, `key`, and perhaps `session`. These functions leave out what they may not or cannot read, and never fail. The
 * caller owns the results.
 */

/* Returns an array of the locks whose names begin with the prefix. It reads the names of all keys that do. */
json_t *key_locks_list(const char *prefix);
/* Returns the lock with this name, or NULL. It does not wait long for a node. */
json_t *key_locks_find(const char *name);
/* Returns an object that has the name of each of Consul's sessions under the id of its lease. */
json_t *key_locks_sessions(void);

#endif
