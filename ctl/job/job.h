#ifndef CTL_JOB_JOB_H
#define CTL_JOB_JOB_H

#include "common/clock.h"

/*
 * The user's CMD with all its descendants, which may run only until a deadline. A second process, the guard (guard.h),
 * is their parent and enforces the deadline, so it holds while this process is stopped or dead. If the guard dies, this
 * process kills them. There is one job at a time.
 */

struct job_deadline {
	struct instant terminate, kill; /* when all processes get SIGTERM, and SIGKILL */
};

enum job_end {
	JOB_FINISHED, /* all processes have ended by themselves, or on a signal that was passed on */
	JOB_SWEPT, /* CMD has ended by itself, and processes that it left were stopped */
	JOB_OVERDUE, /* the deadline came */
	JOB_UNGUARDED, /* the guard was killed, and the job with it */
};

struct job_result {
	enum job_end end;
	int status; /* of CMD, as a shell has it */
	bool survivors; /* the deadline came, and some process could not be killed */
};

/* Caught signals (signals.h) go to the job from now on. `grace` is how long the processes that CMD leaves may clean up after their SIGTERM. */
void job_start(char **argv, struct job_deadline deadline, struct span grace);
/* Moves the deadline. Once it has come, it can only move closer. */
void job_set_deadline(struct job_deadline deadline);
/* Is any process of the job left? Does not wait. */
bool job_runs(void);
/* Waits until no process is left. */
struct job_result job_finish(void);

#endif
