#ifndef WORKER_CONSENSUS_PEERS_MORE_LISTENERS_H
#define WORKER_CONSENSUS_PEERS_MORE_LISTENERS_H

#include "common/conf/conf.h"
#include "worker/peer/peer.h"

/* Gives the transport a listener for each address of [etcd] more_peer_listen, as soon as the machine has that address. The node
 * does not wait for them, and one that cannot be opened only costs a warning. */
struct more_listeners;
struct more_listeners *more_listeners_open(struct loop *l, const struct conf *c, struct transport *t);
/* Stops waiting. Call it before the transport is closed, which closes the listeners that it has got. */
void more_listeners_free(struct more_listeners *all);

#endif
