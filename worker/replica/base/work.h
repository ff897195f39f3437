#ifndef WORKER_REPLICA_BASE_WORK_H
#define WORKER_REPLICA_BASE_WORK_H

#include <stddef.h>
#include <sys/queue.h>

#include "common/clock.h"
#include "common/err.h"
#include "common/os/lane.h"
#include "worker/replica/datadir/part.h"

/*
 * Work that may block runs on a lane, which is a thread beside the loop. To define such work, make a struct that
 * begins with a struct work, and a struct work_kind with its functions:
 *
 * 	work_submit() -> run(), on the lane -> done(), on the loop -> free()
 *
 * A lane runs its work in order. The loop takes over what is done, also in order, at the beginning of a turn
 * (work_take_over()).
 */
struct replica;
struct work;

struct work_kind {
	/* Runs beside the loop, on any thread, and uses only those fields of the replica that belong to this lane. Returning an
	 * error ends the node: a failure that the node can live with must be stored as a result instead. */
	enum err (*run)(struct replica *r, struct work *w);
	/* Runs on the loop, unless the node has failed in the meantime. NULL: nothing to do. */
	void (*done)(struct replica *r, struct work *w);
	/* Frees the work with everything that it still owns, even if it was never run or taken over. NULL: its owner
	 * keeps it, and may submit it again from done(). */
	void (*free)(struct replica *r, struct work *w);
	enum replica_part part; /* the part that is damaged if run() returns ERR_DAMAGED */
	const char *what; /* the subject of the error message: "the log" */
};

#define WORK_CLASSES_MAX 5

struct work {
	struct job job;
	const struct work_kind *kind;
	unsigned work_class; /* on the state lane its enum state_class, elsewhere 0 */
	uint8_t wakes; /* the enum wake of its return; 0: WAKE_ALL */
	enum err error;
	struct instant since; /* when it was submitted */
	STAILQ_ENTRY(work) link;
};

/* The end of a lane's turn. The fields are those of a work_kind. */
struct work_finish {
	enum err (*run)(struct replica *r);
	enum replica_part part;
	const char *what;
};

struct work_lane;

/*
 * Starts a lane. If `finish` is given, all work of one turn of the lane succeeds or fails together: `finish` is
 * run on the lane at the end of the turn, and must make the work durable. NULL: each work succeeds or fails by
 * itself.
 */
struct work_lane *work_lane_new(struct replica *r, const char *name, const struct work_finish *finish);
/* Waits until the lane has done what it was given (lane_free()). Nothing may be submitted any more. Accepts NULL. */
void work_lane_end(struct work_lane *l);
/* Frees it, and all work that was not taken over. Every lane must have ended before: what that work still owns may be in use
 * by another one. Accepts NULL. */
void work_lane_free(struct work_lane *l);

/* The lane uses `w` until done() is called. */
void work_submit(struct work_lane *l, const struct work_kind *kind, struct work *w);
/* Calls done() for all completed work. A failure ends the node (fail_by()). */
void work_take_over(struct work_lane *l);

/* The number of works that were submitted and not taken over yet. */
size_t work_count(const struct work_lane *l);
/* The same for one class. */
size_t work_count_of(const struct work_lane *l, unsigned work_class);
/* When the lane began what it is doing, which on a lane with `finish` is one work or the end of a turn. The time that work has waited
 * behind other work does not count. INSTANT_NEVER: the lane is idle, or has just returned work. */
struct instant work_step_began(const struct work_lane *l);

/* A free() for work that owns nothing else. */
void work_free(struct replica *r, struct work *w);

#endif
