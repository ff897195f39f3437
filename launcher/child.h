#ifndef LAUNCHER_CHILD_H
#define LAUNCHER_CHILD_H

#include <sys/types.h>

/* As fork(), but the child ends with this process, and a failure ends this process. */
pid_t child_fork(void);
/* Waits for its end. */
bool child_has_succeeded(pid_t child);

#endif
