#ifndef WORKER_RAFT_PACE_H
#define WORKER_RAFT_PACE_H

#include "worker/raft/core.h"

/*
 * How fast the disks are. A fixed bound cannot tell a sick disk from a trouble that all members share, so the leader compares:
 * it gives way only to a voter that stores an entry in a fraction of the time that its own sync has taken (E16). It times the
 * voters' acknowledgements itself, so they need not report anything.
 */

/* raft_ready() is about to hand out something to persist. Call it before the ticket is given. */
void pace_begin_write(struct raft *r);
/* Further tickets have become durable. */
void pace_end_write(struct raft *r, struct instant now);
/* As for raft_set_sync(). */
void pace_note_sync(struct raft *r, struct instant since, struct instant now);
/* The member's `match` has risen. */
void pace_note_match(struct progress *p, struct instant now);

/* How long the member takes to acknowledge a new entry. */
struct span pace_answer_time(const struct progress *p, struct instant now);
/* How long to wait for this member to store entries: an election timeout, and more if its disk and this node's are both slow. */
struct span pace_patience(const struct raft *r, const struct progress *p, struct instant now);
/* Is a sync overdue? Then this node starts no election, because its own vote would have to wait behind that sync. */
bool pace_is_stalled(const struct raft *r, struct instant now);
/* On a leader whose sync is overdue, returns a voter whose disk has proved to be better; otherwise NULL. May add a no-op. */
const struct progress *pace_seek_better(struct raft *r, struct instant now);

#endif
