#ifndef WORKER_REPLICA_MEMBERS_TAKEOVER_H
#define WORKER_REPLICA_MEMBERS_TAKEOVER_H

#include "worker/replica/base/context.h"

/* The messages of a takeover (base/takeover_rule.h). `members` are etcd's, as this node's copy of its log has them. */

/* Call it several times a second while the node has no cluster. */
void takeover_tick(struct replica *r, const struct raft_member *members, size_t count);
void takeover_describe_wait(
    const struct replica *r, const struct raft_member *members, size_t count, struct buf *text);

/* Says what this node's cluster has imported. *out borrows `origin`, which is empty at first. False: its state does not tell yet. */
bool takeover_make_answer(const struct replica *r, struct peer_takeover *out, struct buf *origin);

void on_takeover(struct replica *r, uint64_t from, const struct peer_takeover *m);

#endif
