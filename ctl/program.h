#ifndef CTL_PROGRAM_H
#define CTL_PROGRAM_H

#include "common/clock.h"

/* The user's CMD as a child process, one at a time, and the signals that ask holdfastctl to end. */

/* From now on SIGHUP, SIGINT, SIGQUIT and SIGTERM are noted, and passed on to the program. */
void signals_catch(void);
/* 128 plus the last of them, as an exit status; 0: none has come. */
int signals_status(void);

/* Starts it with `input` as its standard input. It is killed if this process dies. */
void program_start(char **argv, int input);
enum program_state { PROGRAM_RUNS, PROGRAM_EXITED, PROGRAM_KILLED };
/* Waits a moment for its end. */
enum program_state program_await(void);
/* Ends it and its descendants (offspring.h) with SIGTERM, or at `kill_at` with SIGKILL. `state` is the last one seen. */
void program_stop(enum program_state state, struct instant kill_at);
/* Waits for its end, and returns its status as a shell would. */
int program_reap(void);

#endif
