#ifndef WORKER_REPLICA_STATE_STAGGER_H
#define WORKER_REPLICA_STATE_STAGGER_H

#include "worker/replica/base/context.h"

/*
 * All members apply the same entries at the same time. With equal thresholds they would also commit and checkpoint together, and no
 * majority would be at full speed meanwhile. So each member lowers its thresholds by its place in the list of members.
 */

/* Returns this node's threshold, which is more than half of `bound` and never exceeds it. For the loop. */
uint64_t stagger_threshold(const struct replica *r, uint64_t bound);
/* The same for a time. */
struct span stagger_span(const struct replica *r, struct span bound);

#endif
