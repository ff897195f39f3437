#ifndef WORKER_RAFT_PRIORITY_H
#define WORKER_RAFT_PRIORITY_H

#include "worker/raft/core.h"

/*
 * What priorities change in the core (E20). They decide only who stands early, and whom a leader chooses as its successor. Votes and
 * commits ignore them, so nodes that disagree about them lose nothing but time.
 */

/* Has this node priority 0, while it hears a voter with more that may win an election? */
bool priority_defers(const struct raft *r);
/* Neither may: the last leader, because it is the one that has failed, and a voter whose log this node has found too old since. */
void priority_note_leader(struct raft *r, uint64_t id);
void priority_note_refused(struct raft *r, uint64_t id);
/* Like furthest(), but a voter of a higher priority wins if it keeps pace with the log. */
struct progress *priority_choose_successor(const struct raft *r, bool space);

#endif
