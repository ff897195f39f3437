#ifndef CTL_JOB_SIGNALS_H
#define CTL_JOB_SIGNALS_H

#include <signal.h>

/* The signals that would end holdfastctl, and that it can pass on instead. Ignored ones stay ignored, as under nohup. */

/* A process that a signal has ended has this exit status, plus the signal's number. */
#define SIGNALLED 128

/* From now on these signals are noted, and do not end the process. */
void signals_catch(void);
/* Returns 128 plus the last noted signal, as an exit status; 0: none has come. */
int signals_status(void);
/* The handler calls `relay` for each signal, unless it is NULL. With `from_terminal`, our whole process group has got it. */
void signals_relay(void (*relay)(int number, bool from_terminal));
/* Gives the signals their default actions again. */
void signals_release(void);

/* Is it SIGHUP, SIGINT, SIGQUIT or SIGTERM? The meaning of other signals is up to the program that gets them. */
bool signal_asks_to_end(int number);

#endif
