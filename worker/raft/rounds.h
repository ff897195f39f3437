#ifndef WORKER_RAFT_ROUNDS_H
#define WORKER_RAFT_ROUNDS_H

#include "worker/raft/core.h"

/* Numbered rounds of heartbeats. An answer confirms that this node was still the leader when the round was sent
 * (§6.4). */

void send_heartbeats(struct raft *r);
/* The member has answered this round. */
void note_round(struct raft *r, struct progress *p, uint64_t round);

/* A majority has answered this round. */
void note_confirmed(struct raft *r, uint64_t round);

/* Sends a round for reads. A majority is enough for them, so if one has confirmed the last round promptly, the other members
 * are left in peace. */
void send_read_round(struct raft *r);
/* When that majority is late, and all members must be asked; INSTANT_NEVER if no such round is under way. */
struct instant round_deadline(const struct raft *r);

#endif
