#ifndef DAEMON_DATADIR_WATCH_H
#define DAEMON_DATADIR_WATCH_H

#include "daemon/user.h"

/* From now on, checks every second and after each mount that the path still leads to the same directory. Ends the process with 73 if it
 * leads to another one, if a mount hides the directory, or if its files are gone. A rename is only logged. The checks run on a thread of
 * their own, because a mount may hang. */
void datadir_watch(const char *path, const struct user *u);

#endif
