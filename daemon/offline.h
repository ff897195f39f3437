#ifndef DAEMON_OFFLINE_H
#define DAEMON_OFFLINE_H

#include "daemon/args.h"

/*
 * Work on the data directory of a node that is not running: --restore, --recover-alone and --reset-access. This program
 * only takes the lock, and then becomes holdfast-worker (worker/offline/offline.h), running as the workers' user.
 */

/* `what` is one of these three. Ends with the worker's exit status, or before that with 66 (the backup or
 * directory doesn't exist), 73, 75 (the directory is in use) or 77. */
void offline_run(struct conf *c, enum args_what what, const struct args_offline *o) __attribute__((noreturn));
/* Becomes the worker that checks etcd's directory (worker/check/check.h). It takes no lock, and keeps this user. */
void offline_check_etcd(const struct conf *c) __attribute__((noreturn));

#endif
