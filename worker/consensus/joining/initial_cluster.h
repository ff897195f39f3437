#ifndef WORKER_CONSENSUS_JOINING_INITIAL_CLUSTER_H
#define WORKER_CONSENSUS_JOINING_INITIAL_CLUSTER_H

#include "common/conf/conf.h"
#include "worker/replica/replica.h"

/* Reads [etcd] initial_cluster, and derives the ids of its members and of itself as etcd does. Returns false and says why if the
 * list is malformed or does not fit this node; *out is then empty. The caller releases out->members. */
bool initial_cluster_parse(const struct conf *c, struct initial_cluster *out, struct buf *why);
/* The same for the members in etcd's files. A failure is in their work. */
struct etcd_directory;
bool initial_cluster_of_etcd(
    const struct conf *c, const struct etcd_directory *d, struct initial_cluster *out);
/* Judges only one of these members, in the same way. */
bool initial_cluster_takes_member(const struct etcd_directory *d, size_t i);

#endif
