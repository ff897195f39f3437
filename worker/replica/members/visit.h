#ifndef WORKER_REPLICA_MEMBERS_VISIT_H
#define WORKER_REPLICA_MEMBERS_VISIT_H

#include "worker/replica/base/context.h"

/*
 * A node that a cluster refuses to add, because its id belongs to a member that may be alive. It still serves
 * clients, by passing their requests to the members, as a removed node does. It says so in its hello, so that the
 * members dial it and can answer.
 */
void visit_init(struct replica *r);
void visit_fini(struct replica *r);

/* `status` is that of a member, and `why` the sentence with which it has refused this node. Copies. */
void visit_begin(struct replica *r, const struct join_answer *status, const char *why);
/* Forgets the cluster that this node has visited, if any. The caller moves it to its next state. */
void visit_end(struct replica *r);
/* The peer addresses of the members; borrowed. */
char *const *visit_peers(const struct replica *r, size_t *count);

#endif
