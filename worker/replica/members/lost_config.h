#ifndef WORKER_REPLICA_MEMBERS_LOST_CONFIG_H
#define WORKER_REPLICA_MEMBERS_LOST_CONFIG_H

#include "worker/replica/base/context.h"

/*
 * A node that has lost its state may have lost the members with it, because the log drops old configurations like any other entry.
 * The image brings them back. But if the leader is lost first, the node may have to stand in an election (E18). So it asks a
 * candidate for them.
 */

/* This node has heard a request for pre-votes. Does nothing if it knows the members. */
void lost_config_ask(struct replica *r, uint64_t candidate);

void on_config_ask(struct replica *r, uint64_t from, const struct peer_config_ask *m);
void on_config_tell(struct replica *r, uint64_t from, const struct peer_config_tell *m);

#endif
