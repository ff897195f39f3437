#ifndef DAEMON_RELOAD_CLIENT_H
#define DAEMON_RELOAD_CLIENT_H

#include <sys/types.h>

/* `holdfastd --reload PID`: asks that supervisor for a reload (reload_socket.h), waits, and prints the outcome. Returns
 * the exit status: 0, 69 (there is no such node, or it stops), 75 (no answer), 77 or 78 (refused). */
int reload_client_run(pid_t supervisor);

#endif
