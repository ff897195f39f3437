#ifndef WORKER_REPLICA_MEMBERS_OLD_PEERS_H
#define WORKER_REPLICA_MEMBERS_OLD_PEERS_H

#include "worker/replica/base/context.h"

/* Remembers the members that are refused because their program is too old, and tells the operator what to do. */

void old_peers_init(struct replica *r);
void old_peers_fini(struct replica *r);

/* Call it for each such hello. It logs a member once. */
void old_peers_note(struct replica *r, const struct peer_hello *hello);
/* A node with this id was accepted. */
void old_peers_forget(struct replica *r, struct bytes id);
/* Was any heard lately? */
bool old_peers_exist(const struct replica *r);
/* Appends a sentence about those that were heard lately, or nothing. */
void old_peers_describe(const struct replica *r, struct buf *out);

#endif
