#ifndef WORKER_REPLICA_MEMBERS_LOGIN_KEY_H
#define WORKER_REPLICA_MEMBERS_LOGIN_KEY_H

#include "worker/replica/base/context.h"

/*
 * The keys with which HTTP workers sign the tokens of logins (docs/decisions/0082). The state has only their epoch, so that
 * no backup can forge one. A member that lacks a key for it makes one, and the members tell each other theirs.
 * The oldest wins, so tokens last while any member runs, or has the key in its login_file.h.
 */
void login_key_init(struct replica *r);
/* Call it once the identity is read. Blocks. */
void login_key_load(struct replica *r);
struct instant login_key_deadline(const struct replica *r);
void login_key_fini(struct replica *r);

/* Follows the epoch of the state, and tells the members that have not had the present keys since they connected. */
void login_key_turn(struct replica *r);
void on_login_key(struct replica *r, uint64_t from, const struct peer_login_key *m);
/* As in struct ipc_cluster. Borrowed. */
struct bytes login_key_list(const struct replica *r);
/* Is there a member to which the keys could not be sent yet? */
bool login_key_is_owed(const struct replica *r);

#endif
