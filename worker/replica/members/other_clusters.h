#ifndef WORKER_REPLICA_MEMBERS_OTHER_CLUSTERS_H
#define WORKER_REPLICA_MEMBERS_OTHER_CLUSTERS_H

#include "worker/replica/base/context.h"

/*
 * Detects a second cluster that was formed by accident. That happens if a node was started without `join` and took a
 * write, or if a node lost its disk and was started while the other members were down. Clusters are never merged, but
 * both sides warn the operator and say what to do. In the clearest case the second cluster stops instead (late_call.h).
 */
void other_clusters_init(struct replica *r);
void other_clusters_fini(struct replica *r);

/* A node of `cluster` answers at an address in this option; 0: none does. `parent` is as in a hello. */
void other_clusters_found(
    struct replica *r, const char *option, const char *address, uint64_t cluster, uint64_t parent);
/* The warning about a cluster with this one's parent, or ""; borrowed. */
const char *other_clusters_split_brain(const struct replica *r);
/* The far end of a connection belongs to another cluster. `dialed` is the address if this node dialed, otherwise
 * NULL. */
void other_clusters_hello(struct replica *r, const struct peer_hello *hello, const struct bytes *dialed);
/* Appends the warnings, one per line. */
void other_clusters_put_warnings(const struct replica *r, struct buf *out);

#endif
