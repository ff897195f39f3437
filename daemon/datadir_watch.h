#ifndef DAEMON_DATADIR_WATCH_H
#define DAEMON_DATADIR_WATCH_H

#include <signal.h>

#include "daemon/user.h"

#define DATADIR_LOST_SIGNAL SIGRTMIN

/* From now on, checks every second and after each mount that the path still leads to the same directory. Raises that signal if it
 * leads to another one, if a mount hides the directory, or if its files are gone. A rename is only logged. The checks run on a thread of
 * their own, because a mount may hang. */
void datadir_watch(const char *path, const struct user *u);

#endif
