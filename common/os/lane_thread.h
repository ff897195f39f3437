#ifndef COMMON_OS_LANE_THREAD_H
#define COMMON_OS_LANE_THREAD_H

#include "common/os/deputy.h"
#include "common/os/lane.h"
#include "common/os/loop.h"

/* Makes a lane with a thread of its own, which calls `done` on the loop. The thread gets the name, cut to 15 bytes.
 * Free the lane before the loop, and not from within `done`. */
struct lane *lane_thread_new(struct loop *l, const char *name, struct lane_work work);
/* Declares that this lane waits for other machines, so a long turn does not mean that this process hangs. */
void lane_thread_waits_outside(struct lane *l);
/* Returns how long the slowest lane of this process has been working on its current turn; zero if all are idle. Lanes
 * that wait for other machines don't count. Call it on the loop's thread. */
struct span lane_thread_stuck(struct instant now);

/* A lane_maker that makes such lanes. A brief turn of an idle lane runs on the loop's thread, covered by a deputy.
 * That saves two wake-ups. After a rest, a somewhat longer turn counts as brief. A loop can have one such maker. */
struct lane_threads {
	struct lane_maker maker;
	struct loop *loop; /* borrowed */
	struct deputy *deputy;
	LIST_HEAD(, lane_thread) borrowers; /* the lanes that may borrow */
	struct lane_thread *last; /* the lane that has borrowed last, or NULL */
	struct instant last_began;
};
void lane_threads_init(struct lane_threads *s, struct loop *l);
/* Call it after its lanes are freed, and not while the loop runs. */
void lane_threads_fini(struct lane_threads *s);

#endif
