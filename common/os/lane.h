#ifndef COMMON_OS_LANE_H
#define COMMON_OS_LANE_H

#include <sys/queue.h>

#include "common/clock.h"

/*
 * A lane does work that may block, in order, outside the loop. Its owner submits jobs. The lane takes *all*
 * queued jobs as one turn, so that one fdatasync or one transaction serves them, and returns each when the
 * turn is over. In the worker a lane is a thread (lane_thread.h); the simulator runs the jobs itself, in a
 * seeded order. struct job is the first member of the submitter's own struct. The submitter owns the memory.
 */
struct job {
	STAILQ_ENTRY(job) link;
	bool spares_loop; /* its turn must not borrow the loop's thread */
};
STAILQ_HEAD(jobs, job);

struct lane_work {
	/* Does all of `jobs`, in order, beside the loop. It must not change the queue. */
	void (*turn)(void *arg, struct jobs *jobs);
	/* Called for each job that is over, on the loop's thread, in the order of submission. */
	void (*done)(void *arg, struct job *job);
	void *arg;
};

struct lane {
	const struct lane_ops *ops;
};

struct lane_ops {
	void (*submit)(struct lane *, struct job *);
	void (*free)(struct lane *);
};

/* Never blocks. The job belongs to the lane until `done` was called with it. */
void lane_submit(struct lane *l, struct job *job);

/* Ends the lane after it has done the queued jobs, and waits for that. `done` is not called for them. Accepts
 * NULL. */
void lane_free(struct lane *l);

/* By which the owner of a replica chooses its kind of lanes: threads, or those of the simulator. */
struct lane_maker {
	/* While its turns take less than `brief`, the lane may borrow the loop's thread. Zero: never. */
	struct lane *(*make)(struct lane_maker *, const char *name, struct lane_work work, struct span brief);
};

#endif
