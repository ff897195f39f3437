#ifndef WORKER_REPLICA_LOG_COMPACTION_BUDGET_H
#define WORKER_REPLICA_LOG_COMPACTION_BUDGET_H

#include "worker/replica/base/context.h"

/* How large the raft log may be (docs/decisions/0020). */

/* The budget in bytes; at least a few segments. */
uint64_t compaction_budget(const struct replica *r);
uint64_t compaction_budget_of(uint64_t segment_bytes, uint64_t log_budget);
/* The limit while holders need more of the log. Beyond it, writes are throttled (requests/throttle.h). */
uint64_t compaction_budget_with_images(const struct replica *r);

/* The bytes of segments that a compaction leaves, for followers that lag. */
uint64_t compaction_bytes_to_keep(const struct replica *r);
/* Has the log a segment more than it keeps, whose file could become the next one? */
bool compaction_has_surplus(const struct replica *r);

#endif
