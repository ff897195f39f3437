#ifndef WORKER_REPLICA_STATE_READ_PROGRESS_H
#define WORKER_REPLICA_STATE_READ_PROGRESS_H

#include "worker/kv/read.h"
#include "worker/replica/base/context.h"

/*
 * A read that has paused between two slices, or for a fetch (worker/kv/read.h). Its request keeps it.
 *
 * While the others take more than half of [limits] result_bytes, a read does not pause, and so ends with its next slice.
 */
struct read_progress {
	void (*free)(struct read_progress *self);
	struct kv_reading *reading;
	size_t bytes; /* its share of *all_bytes */
	atomic_size_t *all_bytes;
};

/* On any thread. Sets *progress to NULL, which it may be already. */
static inline void read_progress_drop(struct read_progress **progress)
{
	if (*progress != NULL)
		(*progress)->free(*progress);
	*progress = NULL;
}

/* On the state lane: like kv_read_slice(). It may raise slice->work_most. */
enum err read_progress_step(struct replica *r, struct read_progress **progress, struct kv_caller caller,
    struct bytes txn, struct kv_slice *slice, struct buf *result);

#endif
