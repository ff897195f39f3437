#ifndef WORKER_REPLICA_MEMBERS_ETCD_FORMATION_H
#define WORKER_REPLICA_MEMBERS_ETCD_FORMATION_H

#include "worker/replica/base/context.h"

/*
 * How a node gets its cluster in etcd's way, knowing only the peer addresses of an initial cluster (docs/decisions/0077).
 *
 * If one of those nodes has a cluster, this node asks for its place there (joiners.h). Otherwise it pledges itself to the first
 * of them that it reaches. A node that has the pledges of a majority founds the cluster, with unstarted voters for the rest.
 * The only member of an initial cluster listens first (formation.h). If its old cluster calls, it asks for its place there.
 *
 * Safety does not rest on the pledges. A node enters only one cluster, so of two with the same list only one can have a majority.
 */
void etcd_formation_init(struct replica *r);
void etcd_formation_fini(struct replica *r);

void etcd_formation_tick(struct replica *r);
struct instant etcd_formation_deadline(const struct replica *r);

/* Writes the addresses to dial, at most twice RAFT_MEMBERS_MAX, borrowed. Returns their number. */
size_t etcd_formation_peers(const struct replica *r, struct bytes *addresses);
/* Says what the node waits for. The caller frees the text. */
char *etcd_formation_describe_wait(const struct replica *r);

void on_pledge(struct replica *r, uint64_t from, const struct peer_pledge *m);
/* Ends the process if the refusals go on for some seconds. */
void on_join_denied(struct replica *r, uint64_t from, const struct peer_join_denied *m);

#endif
