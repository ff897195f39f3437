#ifndef WORKER_REPLICA_START_H
#define WORKER_REPLICA_START_H

#include "worker/replica/base/context.h"

/*
 * Opens identity, state and log, checks that they agree, and starts the raft core with them. A node that has just
 * formed or joined a cluster starts its core here, too.
 */
/* Opens what is on disk. Afterwards r->raft is set unless the node has no cluster. Blocks. */
enum err start_open(struct replica *r);
/* Call it once a turn. Starts the core if this node has just got a cluster and a log. */
void start_formed(struct replica *r);

#endif
