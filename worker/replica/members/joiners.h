#ifndef WORKER_REPLICA_MEMBERS_JOINERS_H
#define WORKER_REPLICA_MEMBERS_JOINERS_H

#include "worker/replica/base/context.h"

/*
 * Answers a node that asks for the place of the member with its peer URL (etcd_formation.h). The leader adds the node's own
 * incarnation as that member's successor. So a node never votes under an incarnation that another one may have had.
 * The node repeats its question, so nothing is kept here.
 */
void on_join(struct replica *r, uint64_t from, const struct peer_join *m);

#endif
