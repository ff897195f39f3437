#ifndef DAEMON_SPAWN_H
#define DAEMON_SPAWN_H

#include <stddef.h>
#include <sys/types.h>

#include "daemon/user.h"

/* Starts holdfast-worker in a new process (fork and exec). */
struct spawn {
	const char *const *argv; /* ends with NULL; argv[0] is a name, not the path */
	const int *sockets; /* listening sockets: the worker's descriptors from 3 on, LISTEN_FDS of them */
	size_t socket_count;
	int channel; /* the worker's end of the socketpair; its number there is in HOLDFAST_CHANNEL */
	int metrics; /* the board of metrics; its number there is in HOLDFAST_METRICS; -1: none */
	int lock; /* only inherited, not used; -1: none */
	bool huge_pages; /* for its heap, unless the operator has set GLIBC_TUNABLES */
	bool uses_target; /* it may see AWS's variables */
	const struct user *user; /* the user for the worker */
};

/* The path of holdfast-worker: this file if it has all programs. Else beside it, in libexec as seen from here, or in the configured
 * libexec. Ends the process with 69 if it is in none of them. Static memory. All workers are started from the file that the first
 * call found, even after an upgrade has replaced it: the processes of a node must be of one build. */
const char *spawn_program(void);

/* Starts the worker. Returns its pid, or -1 and sets errno. The worker inherits only these descriptors and the
 * standard streams (all others must be close-on-exec). All its signals have their defaults. The kernel kills it when
 * this process dies. */
pid_t spawn_worker(const struct spawn *s);

/* Replaces this process by holdfast-worker, which inherits the standard streams, the lock unless it is -1, and the descriptor `conf`,
 * whose number is in HOLDFAST_CONF. */
void spawn_instead(const char *const *argv, int conf, int lock, const struct user *user)
    __attribute__((noreturn));

#endif
