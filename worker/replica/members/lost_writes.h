#ifndef WORKER_REPLICA_MEMBERS_LOST_WRITES_H
#define WORKER_REPLICA_MEMBERS_LOST_WRITES_H

#include "worker/replica/base/context.h"

/*
 * Stops a node whose committed log its leader contradicts (docs/decisions/0108). Another voter has then forgotten what it acknowledged,
 * and this node may have the only copy. It is barred, and keeps its files until an operator decides.
 */

/* Call it when the log is open. Bars the node if an earlier run was contradicted. */
enum err lost_writes_open(struct replica *r);
/* A message that `from` has sent as the leader of `term` was refused for this reason. */
void lost_writes_hear(struct replica *r, uint64_t from, uint64_t term, const char *lie);

#endif
