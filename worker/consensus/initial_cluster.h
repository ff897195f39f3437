#ifndef WORKER_CONSENSUS_INITIAL_CLUSTER_H
#define WORKER_CONSENSUS_INITIAL_CLUSTER_H

#include "common/conf/conf.h"
#include "worker/replica/replica.h"

/* Reads [etcd] initial_cluster, and derives the ids of its members and of itself as etcd does. Returns false and says why if the
 * list is malformed or does not fit this node; *out is then empty. The caller releases out->members. */
bool initial_cluster_parse(const struct conf *c, struct initial_cluster *out, struct buf *why);

#endif
