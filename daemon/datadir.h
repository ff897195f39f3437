#ifndef DAEMON_DATADIR_H
#define DAEMON_DATADIR_H

#include "common/conf/conf.h"
#include "daemon/user.h"

/*
 * The data directory and the run directory of a node. They belong to the user that the workers run as, and are
 * created with their parents if necessary. A directory that others seem to use is refused before anything is changed.
 * That is one that is not private to that user yet, has no identity, and holds more than a node's files and their usual
 * companions (.gitkeep, README, holdfast.conf). With [etcd] process, no directory is refused for its owner, mode or
 * content, and its mode stays.
 */

/* Ends the process with 73, as a start would, if others seem to use the data or run directory. Changes nothing. */
void datadir_check(const struct conf *c, const struct user *u);

/* Creates DATA (mode 0700, durably) and its parents if necessary, and opens DATA/lock, close-on-exec. Errors end the
 * process: 73 if it can't be created or belongs to another user, 77 if not permitted. */
int datadir_open(const char *path, const struct user *u);

/* While a predecessor is exiting, it may still have the lock. How long a start waits for it, and how often it tries. */
#define DATADIR_PATIENCE span_ms(5000)
#define DATADIR_PAUSE span_ms(20)

/* Takes the lock on the result of datadir_open(), for as long as the process runs. The lock belongs to the open file,
 * which the consensus worker inherits, so a new supervisor can't use the directory while an old worker still does. If
 * another process has the lock, returns false, or at the `last` attempt ends the process with 75 and names that
 * process. */
bool datadir_lock(int fd, const char *path, bool last);

/* Creates the run directory (mode 0700) if necessary, and then returns true. Ends the process with 73 if it can't be
 * created or belongs to another user. */
bool rundir_make(const struct conf *c, const struct user *u);
/* Removes the sockets in the run directory, and the directory itself if rundir_make() has created it. */
void rundir_clear(const struct conf *c, bool made, const struct user *u);

#endif
