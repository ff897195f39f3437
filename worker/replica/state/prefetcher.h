#ifndef WORKER_REPLICA_STATE_PREFETCHER_H
#define WORKER_REPLICA_STATE_PREFETCHER_H

#include "worker/kv/values/prefetch.h"
#include "worker/replica/base/context.h"
#include "worker/replica/base/work.h"

/*
 * Waits on the prefetch lane for what a step of background work lacks (worker/kv/values/prefetch.h). Clients' reads wait on the fetch
 * lane, so they are never behind it. The scrubber, the collector's driver, the purge and the scan each have one, and have one step
 * under way at most. Begin with zeroed memory.
 */
struct prefetcher {
	struct work work;
	struct prefetch prefetch;
	uint64_t table_switches; /* those of the replica, as of the last step */
	bool has_ordered; /* the last step has, and the loop has not submitted that yet */
	bool busy; /* the work is on the lane; there must be no step meanwhile */
	struct span took; /* the wait before this step; its owner may read and reset it */
};

/* It must not be busy, or the lanes must have ended. */
void prefetcher_fini(struct prefetcher *p);

/* On the state lane, around each step. */
void prefetcher_begin_step(struct replica *r, struct prefetcher *p);
void prefetcher_end_step(struct replica *r, struct prefetcher *p);

/* On the loop, after each step. Makes it busy if the step has stopped for the device. */
void prefetcher_submit(struct replica *r, struct prefetcher *p);

#endif
