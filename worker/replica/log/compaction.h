#ifndef WORKER_REPLICA_LOG_COMPACTION_H
#define WORKER_REPLICA_LOG_COMPACTION_H

#include "worker/replica/base/context.h"

/*
 * Keeps the raft log within its budget (docs/decisions/0020). All files count, including the next segment, which is
 * filled ahead. Old segments are removed when a checkpoint has made their entries durable in the state, and no image
 * needs them. The rest of the budget is used to keep entries for followers that lag.
 */
void compaction_init(struct replica *r);
void compaction_fini(struct replica *r);

/* The budget in bytes; at least a few segments. */
uint64_t compaction_budget(const struct replica *r);
/* The limit while images need the log, too. Beyond it, writes are throttled (requests/throttle.h). */
uint64_t compaction_budget_with_images(const struct replica *r);

/* Is a checkpoint needed now, so that the log can be compacted? `needed`: images need the log from this index on. */
bool compaction_presses(const struct replica *r, uint64_t needed);
/* Call it once a turn; begins a compaction if possible. `receives`: this node is receiving an image. */
void compaction_turn(struct replica *r, uint64_t needed, bool receives);
/* Asks for one compaction up to this index, whatever the budget, as soon as the state and the images allow it. */
void compaction_demand(struct replica *r, uint64_t index);
/* Is that still to come, or running? */
bool compaction_is_demanded(const struct replica *r);
/* Is a compaction running on the log lane? */
bool compaction_is_out(const struct replica *r);

#endif
