#ifndef COMMON_OS_DEPUTY_H
#define COMMON_OS_DEPUTY_H

#include "common/os/loop.h"

/*
 * A deputy lets the loop's thread do work that is nearly always short but may block, without a wake-up of another
 * thread. If the work does take long, the deputy's thread runs the loop until the work is over. So the loop pauses for
 * DEPUTY_WAIT_MS at most. Go's scheduler treats system calls in the same way.
 *
 * Only one thread at a time runs the loop, so its handlers need no locks. But they must keep nothing in thread-local
 * storage from one turn to the next.
 */

/* Longer than the kernel's usual tick of 4 ms. An earlier timer would have to be set in the hardware, which is slow in a virtual machine. */
#define DEPUTY_WAIT_MS 5
/* Half of that. */
#define DEPUTY_SOON_US 2500

struct deputy;

/* Starts a thread, which sleeps unless such work takes long. Borrows the loop. */
struct deputy *deputy_new(struct loop *l);
/* Not while the loop runs. Accepts NULL. */
void deputy_free(struct deputy *d);
/* Is the deputy running the loop? For the loop's handlers. */
bool deputy_stands_in(const struct deputy *d);
/* Calls `work`, which must not use the loop or its data. Any number of turns may have passed when this returns. Call it
 * only between turns (loop_between_turns()), and not while the deputy stands in.
 *
 * Pass `more_follows` if the next call will probably begin within DEPUTY_SOON_US of this one. The deputy's timer then keeps
 * running, which saves two system calls. If no call follows, the deputy wakes once in vain. */
void deputy_cover(
    struct deputy *d, void (*work)(void *arg), void *arg, struct instant now, bool more_follows);

#endif
