#ifndef WORKER_REPLICA_STATE_SCAN_H
#define WORKER_REPLICA_STATE_SCAN_H

#include "worker/replica/base/context.h"

/*
 * Reads the whole state as of one index (worker/kv/image/image.h), for a backup or for an image. Only one scan can run at a
 * time. It reads in slices between the entries that the state lane applies, and reads a slice only when its user asks
 * for one. So a slow user costs no memory except for records that change in the meantime. These are saved in a
 * scratch table, which can spill to a file.
 */
struct scan_user {
	/* Complete frames, in order, borrowed for the call. With `last`, the image is complete and the scan is over.
	 * May call all functions below. */
	void (*slice)(struct replica *r, struct scan_user *u, struct bytes frames, bool last);
	/* The scan ended early: the state was replaced or quarantined, or changed records could not be saved. `why`
	 * is a sentence without its full stop, in static memory. */
	void (*broken)(struct replica *r, struct scan_user *u, const char *why);
	/* The state lane has begun the scan, which sees this revision. May be NULL. */
	void (*begun)(struct replica *r, struct scan_user *u, uint64_t revision);
};

/* A good size for a slice. Entries wait while it is read. */
#define SCAN_SLICE_BYTES ((size_t)256 * 1024)

void scan_init(struct replica *r);
/* Call it at the end of the replica's life, when all lanes have ended. */
void scan_fini(struct replica *r);

/* From now on `u` sees the state as of scan_index(). Borrows `u` until the scan is over. Returns false if another
 * scan is in progress. Needs a node with a log. */
bool scan_begin(struct replica *r, struct scan_user *u);
/* The index at which the current scan sees the state. */
uint64_t scan_index(const struct replica *r);
/* Asks for the next slice, of about this size. Does nothing while one is being read. */
void scan_want(struct replica *r, struct scan_user *u, size_t bytes);
/* Call it before the first slice. The image's end is then not the last slice, and the scan waits for scan_repeat() or scan_end(). */
void scan_hold(struct replica *r, const struct scan_user *u);
/* The slices go on with the records of these keys, of which there is at least one. Takes the list (image_scan_repeat()). */
void scan_repeat(struct replica *r, const struct scan_user *u, struct buf keys);
/* Call it once a turn. Goes on with a slice that has waited for the device. */
void scan_turn(struct replica *r);
/* Ends the scan without another call to its user. Does nothing if the scan is over, or belongs to another user. */
void scan_end(struct replica *r, struct scan_user *u);
/* Ends any scan, and tells its user. Call it before the state is replaced, and when it is quarantined. Work that is
 * submitted to the state lane afterwards finds no scan. Not to be called from within replica_request(). */
void scan_break(struct replica *r, const char *why);

#endif
