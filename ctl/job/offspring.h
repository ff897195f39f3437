#ifndef CTL_JOB_OFFSPRING_H
#define CTL_JOB_OFFSPRING_H

#include <sys/types.h>

/* The descendants of this process, in whatever group or session. Without /proc, none are found. */

/* From now on, orphans among them become our children. Children that exist already are left alone. */
void offspring_adopt(void);
/*
 * Signals all, except the process or group that `spared` would name in kill(2); 0 spares none. If `heard` is not 0, those
 * that ignore that signal are not spared.
 */
void offspring_signal(int number, pid_t spared, int heard);
/* Reaps the children that have ended, and returns whether there were any children. */
bool offspring_reap(void);

#endif
