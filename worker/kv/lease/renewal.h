#ifndef WORKER_KV_LEASE_RENEWAL_H
#define WORKER_KV_LEASE_RENEWAL_H

#include "worker/kv/lease/timers.h"

/*
 * Renews a lease by its timer alone, on any thread, while the state machine still has committed entries to apply
 * (docs/decisions/0069). A renewal must not overtake an entry that could make it fail. Such an entry is a *hazard* for its
 * lease, for the lock that the lease was made for, or for its caller.
 *
 * This way only acknowledges. Each renewal that it leaves must be run by kv_read(), after those entries.
 */
struct hazard;
struct principals;

/* Zeroed memory has none. */
struct hazards {
	struct hazard *by_subject; /* in the order of their indexes */
};

/* Notes what a committed command could change. Indexes must rise. */
void hazards_add(struct hazards *b, uint64_t index, struct bytes command);
/* Forgets the entries up to this index. With UINT64_MAX it frees all memory. */
void hazards_drop(struct hazards *b, uint64_t applied);

/* All of it is borrowed. The timers must be of the term in which this node leads. They and the principals must include all
 * committed entries up to the renewal's read index, except for those that the hazards have. */
struct renewal_context {
	struct timers *timers;
	const struct principals *principals;
	const struct hazards *hazards;
	uint64_t revision; /* for the result */
};

/* If the checked operation is one STEP_RENEW that succeeds, moves the timer, appends the kv_result, and returns true. */
bool renewal_try(
    const struct renewal_context *c, struct bytes credential, struct bytes txn, struct buf *result);

#endif
