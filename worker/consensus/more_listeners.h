#ifndef WORKER_CONSENSUS_MORE_LISTENERS_H
#define WORKER_CONSENSUS_MORE_LISTENERS_H

#include "worker/peer/peer.h"
#include "worker/worker.h"

/* Gives the transport a listener for each address of [etcd] more_peer_listen, as soon as the machine has that address. The node
 * does not wait for them, and one that cannot be opened only costs a warning. The transport must outlive the loop's last turn. */
void more_listeners_open(const struct worker *w, struct transport *t);

#endif
