#ifndef WORKER_KV_READ_H
#define WORKER_KV_READ_H

#include "worker/kv/kv.h"
#include "worker/kv/values/placeholders.h"

/*
 * Runs a read in slices, between which entries may be applied (docs/decisions/0069). The result is that of kv_read() at the
 * first slice that made progress. If the window loses that state meanwhile, the read begins again, in one piece.
 *
 * A slice does not wait for values, or for pages of the archive. Unless it can leave placeholders, it finds out all that it lacks, and
 * is repeated when they were fetched. Only if the cache has lost them again by then does it wait.
 */

/* A read that is under way. It belongs to no state machine, and any thread may free it. */
struct kv_reading;

/* A result that lacks values. It belongs to no state machine either. */
struct kv_draft {
	struct buf result;
	struct placeholders placeholders;
};

struct kv_slice {
	uint64_t work_most; /* in estimated nanoseconds; UINT64_MAX: the read does not pause */
	/* The read goes on with a list, and may see compacted revisions from this one on; 0: none. */
	uint64_t spared;
	/* The result may get placeholders behind this many bytes; 0: no further ones. */
	size_t placeholders_from;
	/* Results: */
	uint64_t work; /* with that of filling its placeholders */
	/* The read has ended with this, and has appended nothing; or NULL. The caller frees it. */
	struct kv_draft *draft;
	struct value_fetch *fetch; /* to wait for before the next slice, or NULL. The caller frees it */
};

/* *reading is NULL at first. ERR_BUSY: nothing is appended; call it again with the same caller, txn and *reading. After any other
 * outcome, which is as for kv_read(), *reading is NULL again. */
enum err kv_read_slice(struct kv *kv, struct kv_caller caller, struct bytes txn, struct kv_reading **reading,
    struct kv_slice *slice, struct buf *result);

/* These accept NULL. */
void kv_draft_free(struct kv_draft *draft);
void kv_reading_free(struct kv_reading *reading);
size_t kv_reading_memory(const struct kv_reading *reading);
/* The size of the result so far. */
size_t kv_reading_result_bytes(const struct kv_reading *reading);

#endif
