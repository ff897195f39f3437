#ifndef WORKER_REPLICA_MEMBERS_REPLACE_H
#define WORKER_REPLICA_MEMBERS_REPLACE_H

#include "common/ipc/member.h"
#include "worker/replica/base/nodes.h"

/*
 * Decides whether a new node may replace the member that has its id. It must not while that member may be alive:
 * otherwise a cloned or misconfigured machine could evict a member. A node whose disk was wiped is recognised,
 * because it answers at the old member's address.
 */

/* Explains why the node that the leader has dialed must not be added under its id; the caller frees the sentence.
 * NULL if it may. */
char *replace_objection(const struct replica *r, const struct member_change *c, const struct node *newcomer);

#endif
