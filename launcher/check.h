#ifndef LAUNCHER_CHECK_H
#define LAUNCHER_CHECK_H

#include "launcher/settings.h"

/*
 * --holdfast-check: says on standard output all that would stop a swap, and changes nothing. The flags are judged by the code of a
 * start, here and in holdfastd. The worker judges etcd's files and the other members (worker/check/check.h). The findings are
 * the log lines of these processes: an error is a problem.
 */

/* Returns the exit status: 0 if there is no problem, otherwise 1. */
int check_swap(const struct settings *s);

#endif
