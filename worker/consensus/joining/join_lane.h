#ifndef WORKER_CONSENSUS_JOINING_JOIN_LANE_H
#define WORKER_CONSENSUS_JOINING_JOIN_LANE_H

#include "worker/replica/replica.h"
#include "worker/worker.h"

/* Sends the HTTP requests of worker/replica/members/join.h on a lane, and reads their answers. It decides nothing. */
struct join_lane;

/* Logs the cluster to which the node belongs, and lets the replica ask. `repair_join` has the addresses at which a node joins again
 * to repair itself; NULL if it doesn't, and empty if it joins in etcd's way. Returns NULL if the node has nobody to ask, and ends the
 * process if it must join and has only its own address. The result lives as long as the process. */
struct join_lane *join_lane_start(const struct worker *w, struct replica *r, const char *repair_join);
/* Sends no further request, and drops the answer to the one in progress. Accepts NULL. */
void join_lane_stop(struct join_lane *j);

#endif
