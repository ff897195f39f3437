#ifndef WORKER_REPLICA_STATE_READ_BATCH_H
#define WORKER_REPLICA_STATE_READ_BATCH_H

#include <stdatomic.h>

#include "worker/kv/values/value_files.h"
#include "worker/replica/base/work.h"
#include "worker/replica/state/leader_clock.h"
#include "worker/replica/state/read_progress.h"

/* Runs a batch of reads on the state lane, within bounds on time and on the size of results. requests/reads.h chooses the reads. */
enum read_job {
	JOB_PROMPT, /* renewals and looks at a lock, which are never left undone */
	JOB_GETS,
	JOB_GETS_AGAIN, /* gets that an earlier batch has left undone */
	JOB_BIG,
	JOB_TRIAL, /* big reads that are tried out of turn, and answered only if their results are small */
	JOB_KINDS
};

struct read_outcome {
	uint64_t number; /* the request's */
	unsigned queue; /* the enum read_queue that it came from */
	struct kv_caller caller;
	struct blob *txn; /* a reference */
	uint64_t spared; /* as in struct kv_slice */
	bool may_draft; /* a large result may lack its values */
	size_t bytes_max; /* a larger result is dropped */
	size_t small_bytes; /* the same while the lane has no room for more */
	struct read_progress
	    *progress; /* of its earlier slices, or NULL. The lane updates it, and done() may take it */
	uint32_t work_us; /* a result: about what this slice has cost */
	/* Results. Unless one of the first five is set, the result is the slice `from`, `size` of read_batch.results. */
	bool undone; /* not read to its end, because there was no time, or no room for its result */
	struct value_fetch
	    *fetch; /* not read, because these values or pages are not cached; done() may take it */
	bool unreadable; /* a sound file of the past could not be opened */
	bool dropped; /* the result was too large */
	struct kv_draft *draft; /* the result, which lacks values; done() may take it */
	size_t from, size;
};

struct read_batch {
	struct work work;
	void (*done)(struct replica *r, struct read_batch *w); /* on the loop; borrows the batch */
	enum read_job job;
	/* Shared by all batches: the size of the results that the lane has produced and the loop has not taken. */
	atomic_size_t *lane_bytes;
	struct leader_clock clock; /* read_batch_submit() sets it */
	struct read_outcome *outcomes;
	size_t count, cap;
	struct buf results;
	uint64_t misses; /* values that were not cached */
};

/* Takes a batch that was allocated with its results zeroed. Its reads see all entries that were submitted before it. */
void read_batch_submit(struct replica *r, struct read_batch *w);

#endif
