#ifndef WORKER_REPLICA_STATE_BACKFILL_STEP_H
#define WORKER_REPLICA_STATE_BACKFILL_STEP_H

#include "worker/kv/history/backfill.h"
#include "worker/replica/base/context.h"
#include "worker/replica/base/work.h"

/* One step of a backfill on the state lane. It stores the excerpts of the last read, and plans the next (requests/backfiller.h). */
struct backfill_step {
	struct work work;
	void (*done)(struct replica *r, struct backfill_step *s); /* on the loop */
	uint64_t disk_bytes; /* space_for_window(); backfill_step_submit() sets it */
	struct buf excerpts; /* the result of the last read */
	bool has_failed; /* that read has failed; the step sets it if the excerpts are of no use */
	/* Results: */
	enum backfill_need need;
	bool awaits_entry; /* nothing was applied since the image, so it cannot begin yet */
	bool lacks_archive; /* the window came by an image, and its limits allow no archive */
	struct window_position from; /* where the next read begins */
	bool has_changed; /* the state needs a commit */
	uint64_t base; /* of the window */
	struct span took; /* to store the excerpts */
};

/* Borrows the step until its done() is called. */
void backfill_step_submit(struct replica *r, struct backfill_step *s);

#endif
