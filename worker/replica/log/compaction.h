#ifndef WORKER_REPLICA_LOG_COMPACTION_H
#define WORKER_REPLICA_LOG_COMPACTION_H

#include "worker/replica/base/context.h"
#include "worker/replica/log/compaction_budget.h"

/*
 * Keeps the raft log within its budget (docs/decisions/0020). All files count, including the next segment, which is
 * filled ahead. Old segments are removed when no *holder* needs their entries (docs/decisions/0067). The rest of the
 * budget is used to keep entries for followers that lag.
 */
struct log_holder {
	/* Returns the first index that the holder needs, at least 1. UINT64_MAX: it needs none. Called on the loop, and only
	 * while the node has a log. */
	uint64_t (*first_needed)(const struct replica *r);
	/* Compaction passes this holder a few segments before writes would be throttled, and when a full disk
	 * leaves too little for deletes. It never passes the others. */
	bool yields;
};

void compaction_init(struct replica *r);
/* Borrows the holder for the replica's life. */
void compaction_add_holder(struct replica *r, const struct log_holder *holder);

/* Is the log about to exceed its budget, or to need the file of a surplus? And is no other holder further behind than this one? Those that
 * yield don't count. */
bool compaction_waits_for(const struct replica *r, const struct log_holder *holder);
/* Call it once a turn; begins a compaction if possible. */
void compaction_turn(struct replica *r);
/* Asks for one compaction up to this index, whatever the budget, as soon as all holders allow it. */
void compaction_demand(struct replica *r, uint64_t index);
/* Is that still to come, or running? */
bool compaction_is_demanded(const struct replica *r);
/* Is a compaction running on the log lane? */
bool compaction_is_out(const struct replica *r);
/* Returns the first index from which a holder can begin to hold the log. A running compaction may drop the earlier ones. */
uint64_t compaction_first_kept(const struct replica *r);

#endif
