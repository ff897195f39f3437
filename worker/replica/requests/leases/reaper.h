#ifndef WORKER_REPLICA_REQUESTS_LEASES_REAPER_H
#define WORKER_REPLICA_REQUESTS_LEASES_REAPER_H

#include "worker/replica/base/context.h"

/*
 * On the leader, proposes the end of leases whose time is up, and of keys, waits and delays whose deadline has passed
 * (docs/decisions/0032). Two things go on side by side:
 *
 * - The *cutoff* advances. When something is due, the reaper notes the time, waits a moment, and confirms a read round. Only
 *   then does that time become the cutoff. So the renewals that had reached this node by then come first, also after a stall.
 * - The state lane *surveys* what was due before the cutoff. The reaper proposes that as one entry, and surveys again when
 *   the entry is applied.
 */
void reaper_init(struct replica *r);
void reaper_fini(struct replica *r);

/* Call it when entries have written a lease or a deadline. */
void reaper_note_change(struct replica *r);
/* An entry of this node was refused for its allowance. If it was the reaper's, the next one gets more. */
void reaper_note_cost(struct replica *r, uint64_t index, uint64_t cost);
void reaper_read_done(struct replica *r, const struct raft_read_done *done);

/* Call both once a turn: the first before raft runs, the second after the reads were submitted to the state lane. */
void reaper_propose(struct replica *r);
void reaper_survey(struct replica *r);
struct instant reaper_deadline(const struct replica *r);
/* Does it wait for a read index, or watch the room for remembered answers? */
bool reaper_is_busy(const struct replica *r);

#endif
