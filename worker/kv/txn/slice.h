#ifndef WORKER_KV_TXN_SLICE_H
#define WORKER_KV_TXN_SLICE_H

#include "worker/kv/txn/run_context.h"

/*
 * Lets a read pause when it has done a slice of work, and go on after entries were applied (docs/decisions/0069). Later slices see
 * the keys as of the first one, by the window. So the result is the same as that of a read in one piece.
 *
 * A pause is ERR_BUSY. Each function that it passes saves its place by slice_pause(), and finds it by slice_resume() when it is
 * called again. Places have offsets in the result, but no pointers. A function pauses only after some progress.
 *
 * All functions accept a run that has no slice. It never pauses.
 */

/* Work is measured in estimated nanoseconds. */
#define SLICE_WORK_OF_BYTE UINT64_C(2) /* that is loaded, checked and copied */

/* What a read keeps between two slices. Zeroed memory is its beginning. */
struct bookmark {
	uint64_t revision, index; /* of the state that the first slice saw; a revision of 0: there was none */
	struct buf places; /* a stack, with the outermost function on top */
	struct budget budget;
	uint64_t scanned_bytes, undos; /* of the view */
	bool failed; /* of the run */
};

/* What steps keep for later slices. */
struct spill {
	struct buf *bytes;
	size_t settled; /* the bytes of earlier slices, which must not change: this one may be taken back */
	size_t unneeded; /* a result: if the slice is kept, the caller drops this many from the front */
};

/* The caller sets the first five fields, and zeroes the others. */
struct slice {
	const struct bookmark *from;
	struct spill spill;
	struct placeholders *placeholders; /* of the result; NULL: it cannot have any */
	uint64_t work_most, spared; /* as in struct kv_slice */
	size_t unread; /* of from->places */
	uint64_t work_before; /* the counters of work, when the slice began */
	/* Results: */
	struct bookmark to; /* after a pause; the caller frees its places */
	uint64_t work;
	bool is_lost; /* the state that the first slice saw can no longer be read */
};

/* --- for run.c --- */

/* ERR_COMPACTED: the slice is lost. */
enum err slice_begin(struct run *r);
/* True: the run must not give a result, because it has paused, is lost, or has met something that is not cached. */
bool slice_end(struct run *r);
/* Is this a later slice, and have keys changed since the first? */
bool slice_is_behind(const struct run *r);
/* Lets the view show the keys of the run's revision in place of the present. ERR_COMPACTED: the slice is lost. */
enum err slice_aim_behind(struct run *r);

/* --- for steps and guards --- */

/* For what the window does not keep. ERR_COMPACTED: the slice is lost, because entries were applied since the first. */
enum err slice_require_present(struct run *r);
/* Has the slice met a value or a page that is not cached? All that it reads is then dropped, and may be wrong. */
bool slice_has_missed(const struct run *r);
/* Returns the placeholders that a step may add to, or NULL. A step that does so must cut them whenever it cuts the result. */
struct placeholders *slice_placeholders(const struct run *r);
/* Like values_tell() for the run's result, with slice_placeholders(). */
enum err slice_tell(struct run *r, struct bytes key, struct bytes row, bool key_only);
/* Should the caller pause? */
bool slice_is_over(const struct run *r);

/* Returns `e`. If that is a pause, saves a copy of `place`. */
enum err slice_pause(struct run *r, enum err e, struct bytes place);
/* Is the run on its way back to a pause? */
bool slice_is_resuming(const struct run *r);
/* If so, returns the place that was saved last, until the slice ends. Else it returns empty bytes. */
struct bytes slice_resume_bytes(struct run *r);
/* The same for a struct, which is copied. False: *place is unchanged. */
bool slice_resume(struct run *r, void *place, size_t size);

/* Like window_at(), but may pause while a large revision is loaded. It saves no place. ERR_COMPACTED: the revision is lost. */
enum err slice_read_revision(struct run *r, uint64_t revision, struct window_revision *out);
/* Like view_scan() of TABLE_KEYS, but may pause between two keys. */
enum err slice_scan(struct run *r, struct range range, bool reverse,
    bool (*visit)(void *arg, struct bytes key, struct bytes record), void *arg);
/* Like view_count() of TABLE_KEYS, but a count of the past may pause. */
enum err slice_count(struct run *r, struct range range, uint64_t *count);

#endif
