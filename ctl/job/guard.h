#ifndef CTL_JOB_GUARD_H
#define CTL_JOB_GUARD_H

#include <signal.h>

#include "ctl/job/job.h"

/* The process between holdfastctl and a job (docs/decisions/0046). It ends when the job's last process has ended. */

#define GUARD_TICK_MS 20
#define GUARD_KILLS_MOST 100 /* a process of another user cannot be killed */

/* Memory that the guard shares with its owner. */
struct guard_board {
	_Atomic int64_t terminate_ns, kill_ns; /* the deadline; the owner writes it */
	struct job_result result; /* the guard writes it before it ends */
};

/*
 * The life of the guard, a new child of `owner` with all signals blocked. CMD gets `mask`. The owner passes a signal on
 * with sigqueue(3); the value says whether it came from the terminal.
 */
void guard_run(struct guard_board *board, pid_t owner, char **argv, struct span grace, const sigset_t *mask)
    __attribute__((noreturn));

#endif
