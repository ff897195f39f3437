#ifndef WORKER_REPLICA_MEMBERS_LOGIN_KEY_H
#define WORKER_REPLICA_MEMBERS_LOGIN_KEY_H

#include "worker/replica/base/context.h"

/*
 * The key with which HTTP workers sign the tokens of logins. It is only in memory, so that no backup can forge one. Each run of a
 * node brings a new key, and the members tell each other theirs. The oldest wins, so tokens last while any member runs.
 */
void login_key_init(struct replica *r);
void login_key_fini(struct replica *r);
/* As in struct ipc_cluster. Borrowed. */
struct bytes login_key_list(const struct replica *r);

/* Tells the members that have not had the present key since they connected. */
void login_key_spread(struct replica *r);
void on_login_key(struct replica *r, uint64_t from, const struct peer_login_key *m);

#endif
