#ifndef WORKER_RAFT_STANDSTILL_H
#define WORKER_RAFT_STANDSTILL_H

#include "worker/raft/core.h"

/*
 * A leader whose entries are not committed and applied offers its leadership to another voter, whatever the cause (E19).
 * It never steps down for that, so a standstill that all members share leaves it in place.
 */

/* Notes what this node waits for, in any role. */
void standstill_watch(struct raft *r);
/* Notes that a write is committed. */
void standstill_note_write(struct raft *r);
/* Has this node's state stood still for so long that it would be no better as a leader? */
bool standstill_is_shared(const struct raft *r, struct instant now);
/* On a leader, returns the voter to which an offer is due now, and counts that offer; otherwise NULL. */
const struct progress *standstill_seek_successor(struct raft *r, struct instant now);

#endif
