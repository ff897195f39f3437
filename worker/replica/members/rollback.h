#ifndef WORKER_REPLICA_MEMBERS_ROLLBACK_H
#define WORKER_REPLICA_MEMBERS_ROLLBACK_H

#include "worker/replica/base/context.h"

/*
 * Detects members whose disk was set back to an earlier copy. Such a member has lost entries that it had
 * acknowledged, and perhaps votes. It must not vote or count any more, and joins again like a node whose disk was
 * wiped (docs/decisions/0025).
 *
 * The member's hello reveals it: it contains the term in which this run opened its log, and the last entry. While a
 * leader leads, the entries that a member has acknowledged to it stay in the member's log, and the member's term
 * doesn't fall. So if a later run opened the log in an earlier term or with fewer entries, something was lost.
 * Acknowledgements to earlier leaders prove nothing, because those entries may have been overwritten.
 */

/* Notes what a member has acknowledged. */
void rollback_note(struct replica *r, const struct raft_message *m);
/* See replica_has_forgotten(). */
bool rollback_has_forgotten(struct replica *r, const struct peer_hello *hello, struct peer_hello *reply);
/* Handles the hello of a node that this one dialed. If it says that this node's own disk was set back, the process
 * ends. */
void rollback_hear(struct replica *r, const struct peer_hello *hello);
/* Nobody is elected without the only voter. So if that one has voted for itself and hears a leader of that or a later term, its disk
 * is from before the cluster grew. Returns true then, and the process ends. */
bool rollback_hear_leader(struct replica *r, const struct raft_message *m);

#endif
