#ifndef WORKER_REPLICA_MEMBERS_OUTAGE_H
#define WORKER_REPLICA_MEMBERS_OUTAGE_H

#include "worker/replica/base/context.h"

/*
 * Warns the operator while the cluster has no leader or is not formed yet, and names the missing nodes. The first
 * warning comes after some seconds, the next one when other nodes are missing, or after some minutes.
 */
#define OUTAGE_LATE_MEMBER                                                                                   \
	"A member cannot vote until a leader has added it. If there is no leader, start the members "        \
	"that were already in the cluster. If those are permanently lost, start a remaining member with "    \
	"--force-new-cluster, and add the others again, one at a time"

void outage_init(struct replica *r);
void outage_fini(struct replica *r);
/* A frame has arrived from this node. */
void outage_heard(struct replica *r, uint64_t incarnation);
void outage_tick(struct replica *r);
struct instant outage_deadline(const struct replica *r);
/* Explains what a node without a cluster waits for and what to do. NULL if it waits for no other node, or has another
 * problem. The caller frees the text. */
char *outage_describe_wait(const struct replica *r);

#endif
