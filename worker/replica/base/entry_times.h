#ifndef WORKER_REPLICA_BASE_ENTRY_TIMES_H
#define WORKER_REPLICA_BASE_ENTRY_TIMES_H

#include "worker/replica/base/context.h"

/*
 * Records when the entries of this node's log were written, durable and committed. Metrics and the log of slow requests
 * use it to tell where the time went. Entries that were submitted to the log lane together are one batch. The times are
 * those of turns of the loop.
 */
#define ENTRY_TIMES_MAX 256 /* how many are kept */

struct timed_batch {
	uint64_t last; /* the index of its last entry */
	bool led; /* this node proposed it */
	/* When it was submitted to the log lane; durable on this disk; known to be committed. */
	struct instant given, durable, committed;
};

void entry_times_init(struct replica *r);

/* The entries `from` to `last` have been submitted to the log lane. */
void entry_times_given(struct replica *r, uint64_t from, uint64_t last);
/* The log is durable up to `index`. */
void entry_times_durable(struct replica *r, uint64_t index);
void entry_times_committed(struct replica *r, uint64_t index);

/* Returns the batch that contained this entry; NULL if it is no longer kept. Valid until the next call of the
 * functions above. */
const struct timed_batch *entry_times_find(const struct replica *r, uint64_t index);

#endif
