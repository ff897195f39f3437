#ifndef CTL_JOB_SIGNALS_H
#define CTL_JOB_SIGNALS_H

#include <signal.h>
#include <stdbool.h>

/* The signals that would end holdfastctl, and that it can pass on instead. Ignored ones stay ignored, as under nohup. */

/* Plus the number of a signal: the exit status of what it has ended. */
#define SIGNALLED 128

/* From now on they are noted. */
void signals_catch(void);
/* 128 plus the last of them, as an exit status; 0: none has come. */
int signals_status(void);
/* `relay` gets each of them, in the handler; NULL: nobody. The terminal has signalled our whole process group. */
void signals_relay(void (*relay)(int number, bool from_terminal));
/* Gives them their default actions again. */
void signals_release(void);

/* Is it SIGHUP, SIGINT, SIGQUIT or SIGTERM? The meaning of other signals is up to the program that gets them. */
bool signal_asks_to_end(int number);

#endif
