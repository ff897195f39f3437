#ifndef WORKER_REPLICA_STATUS_H
#define WORKER_REPLICA_STATUS_H

#include "common/report/status.h"
#include "worker/replica/base/context.h"

/* Appends the encoded status of this node and of all members (common/report/status.def). */
void status_put(struct replica *r, struct buf *out);
/* Explains what a node without a leader waits for and what to do about it; NULL if it is nothing in particular. The
 * caller frees the text. */
char *status_describe_wait(const struct replica *r);
enum node_role status_role(const struct replica *r, const struct raft_view *v);

#endif
