#ifndef CTL_CLIENT_BACKGROUND_H
#define CTL_CLIENT_BACKGROUND_H

#include <sys/types.h>

#include "common/clock.h"

/*
 * Runs a function in a child process, which goes on if the command ends first. Only SIGKILL ends it early, so the function must
 * limit its own time. The child has neither the command's terminal nor its output, so nobody who reads that output waits for it.
 * It is still a descendant, and the guard of a job (ctl/job/guard.h) waits for it. Messages after the command's end are lost.
 */
struct background {
	pid_t pid; /* 0: none runs */
	int messages; /* the child's standard error */
};

/* Does nothing if no process can be started. */
void background_start(struct background *b, void (*work)(void));
/*
 * Passes on the messages of a child that runs, and sets *has_spoken if there are any. Waits for its end until `deadline`, and
 * returns whether it has ended.
 */
bool background_finish(struct background *b, struct instant deadline, bool *has_spoken);

#endif
