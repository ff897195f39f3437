#include "worker/replica/state/read_progress.h"

#include <stdlib.h>

static void free_read_progress(struct read_progress *p)
{
	atomic_fetch_sub(p->all_bytes, p->bytes);
	kv_reading_free(p->reading);
	free(p);
}

enum err read_progress_step(struct replica *r, struct read_progress **progress, struct kv_caller caller,
    struct bytes txn, struct kv_slice *slice, struct buf *result)
{
	struct read_progress *p = *progress;
	struct kv_reading *reading = p != NULL ? p->reading : NULL;
	enum err e = ERR_OK;

	/* Its own memory does not count, because it would take as much in one piece. */
	if (atomic_load(&r->paused_read_bytes) - (p != NULL ? p->bytes : 0) > r->o.result_bytes / 2)
		slice->work_most = UINT64_MAX;
	e = kv_read_slice(r->kv, caller, txn, &reading, slice, result);
	if (p == NULL && reading == NULL)
		return e;
	if (p == NULL) {
		p = *progress = xmalloc(sizeof(*p));
		*p = (struct read_progress){ .free = free_read_progress, .all_bytes = &r->paused_read_bytes };
	}
	p->reading = reading;
	if (reading == NULL) {
		read_progress_drop(progress);
		return e;
	}
	atomic_fetch_sub(p->all_bytes, p->bytes);
	p->bytes = kv_reading_memory(reading);
	atomic_fetch_add(p->all_bytes, p->bytes);
	return e;
}
