#ifndef WORKER_CONSENSUS_PEERS_LISTED_NODES_H
#define WORKER_CONSENSUS_PEERS_LISTED_NODES_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/*
 * Looks for other clusters at the peer addresses that a member's options name, but its cluster does not. A restore on every member
 * leaves such addresses. They may belong to strangers by now, so this only probes them (worker/peer/probe.h).
 */
struct raft_config;

/* `initial` is the initial cluster, and may be empty. Borrows all three for the life of the process. */
struct listed_nodes *listed_nodes_watch(
    struct worker *w, struct replica *r, const struct raft_config *initial);

#endif
