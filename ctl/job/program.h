#ifndef CTL_JOB_PROGRAM_H
#define CTL_JOB_PROGRAM_H

#include <signal.h>

/* The user's CMD as a child process. It is killed if its parent dies. */
struct program {
	pid_t pid;
	bool leads; /* it has a process group of its own; in the foreground of a terminal it shares ours */
};

/* Starts it with `input` as its standard input and `mask` as its signal mask. The caller has blocked all signals. */
struct program program_start(char **argv, int input, const sigset_t *mask);
/* Passes on a signal that we have got (signals.h). Returns who has it now, as kill(2) would name them; 0: our group. */
pid_t program_signal(struct program p, int number, bool from_terminal);
/* What a shell makes of a status of wait(2). */
int program_status(int wait_status);

/* Starts it, passes signals on until it ends, and returns its status. Its descendants are left alone. */
int program_run(char **argv, int input);

#endif
