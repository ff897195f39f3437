#ifndef WORKER_CONSENSUS_JOINING_CLUSTER_SEARCH_H
#define WORKER_CONSENSUS_JOINING_CLUSTER_SEARCH_H

#include "worker/consensus/joining/join.h"
#include "worker/worker.h"

/*
 * Finds the cluster of this node. A node without a cluster asks the addresses in [cluster] join to add it, or whether
 * it may found a cluster (join.h). A member checks that they belong to its own cluster, because two nodes may have
 * founded clusters at the same time.
 *
 * Everything happens on the loop's thread. The struct must be zeroed before cluster_search_begin().
 */
struct cluster_search {
	struct worker *worker;
	struct replica *replica;
	struct join *join; /* NULL: no address is being asked */
	enum join_purpose purpose; /* of `join` */
	bool over; /* cluster_search_end() was called */
};

/* Logs the cluster to which the node belongs, and begins to ask. The worker and the replica must outlive `s`, which
 * must not be moved. `repair_join` has the addresses at which a node joins again to repair itself; NULL if it
 * doesn't, and empty if its replica joins in etcd's way. */
void cluster_search_begin(
    struct cluster_search *s, struct worker *w, struct replica *r, const char *repair_join);
/* Call it at the end of each turn. The questions change when the node gets a cluster, or loses its leader. */
void cluster_search_turn(struct cluster_search *s);
/* Stops asking. Allowed before cluster_search_begin(). */
void cluster_search_end(struct cluster_search *s);

#endif
