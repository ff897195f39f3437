#ifndef CTL_CLIENT_BACKGROUND_H
#define CTL_CLIENT_BACKGROUND_H

#include <sys/types.h>

#include "common/clock.h"

/*
 * Runs a function in a child process, which finishes even if the command ends first. The child shares no descriptor and no
 * terminal with the command, so nobody who reads the command's output waits for it.
 */
struct background {
	pid_t pid; /* 0: none runs */
	int messages; /* the child's standard error */
	bool has_spoken; /* the last child has written a message */
};

/* Does nothing if no process can be started. */
void background_start(struct background *b, void (*work)(void));
/* Passes on the messages of a child that runs, and waits for its end, but no longer than `patience`. Returns whether it has ended. */
bool background_finish(struct background *b, struct span patience);

#endif
