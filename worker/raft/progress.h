#ifndef WORKER_RAFT_PROGRESS_H
#define WORKER_RAFT_PROGRESS_H

#include "worker/raft/core.h"

/* What the leader knows about the other members (struct progress). */

/* NULL if the node is no member, or if this node does not lead. */
struct progress *progress_of(const struct raft *r, uint64_t id);
/* 0 for a member that this node does not hear. */
unsigned priority_of(const struct raft *r, uint64_t id);
/* Adapts the list to a new configuration. */
void follow_config(struct raft *r);

/* Sends a single append from `next` on, to find out where the logs agree. */
void probe(struct progress *p, uint64_t next);
/* Must further appends wait for an answer? */
bool window_full(const struct raft *r, const struct progress *p);
/* The member needs an image, because the log no longer has the entries that it lacks. */
void need_image(struct progress *p);
/* Notes what the member's answer to this round of heartbeats said about its state. */
void note_quarantined(struct progress *p, bool quarantined, uint64_t round);

/* Has the member answered within the last election timeout, or has this leader not led that long? */
bool is_heard(const struct raft *r, const struct progress *p, struct instant now);
/* Has it answered within that time, and in this term? */
bool is_answering(const struct raft *r, const struct progress *p, struct instant now);
/* Does a majority pass this check? `self` is the result for this node. */
typedef bool progress_check(const struct raft *r, const struct progress *p, struct instant now);
bool quorum_passes(
    const struct raft *r, const struct quorum *q, struct instant now, bool self, progress_check *check);
bool quorum_is_heard(const struct raft *r, const struct quorum *q, struct instant now);
/* Is it a voter that is connected and heard, and not about to leave the configuration? `space`: it must also have reported
 * space on its disk. */
bool may_succeed(const struct raft *r, const struct progress *p, bool space);
/* Returns the most up-to-date of those, or NULL. */
struct progress *furthest(const struct raft *r, bool space);

#endif
