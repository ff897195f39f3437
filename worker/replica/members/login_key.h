#ifndef WORKER_REPLICA_MEMBERS_LOGIN_KEY_H
#define WORKER_REPLICA_MEMBERS_LOGIN_KEY_H

#include "worker/replica/base/context.h"

/*
 * The key with which HTTP workers sign the tokens of logins. It is only in memory, so that no backup can forge one. Each run of a
 * node brings a new key, and the members tell each other theirs. The oldest wins, so tokens last while any member runs.
 */

/* Tells the members that have not had the present key since they connected. */
void login_key_spread(struct replica *r);
void on_login_key(struct replica *r, uint64_t from, const struct peer_login_key *m);

#endif
