#ifndef DAEMON_OPENING_H
#define DAEMON_OPENING_H

#include "common/addr.h"
#include "common/binding.h"
#include "daemon/child.h"
#include "daemon/listen.h"

/*
 * Gets what a node needs before its workers start, and may have to wait for it: the lock on the data directory, for
 * up to five seconds while a predecessor is exiting, and the sockets for HTTP (common/binding.h). Signals are handled
 * in the meantime. Errors end the process (common/binding.h, daemon/datadir.h).
 */
struct opening {
	struct child_env *
	    env; /* whose lock and sockets this fills in; what is read of its configuration does not change */
	int *sockets;
	void (*over)(void *arg);
	void *arg;
	struct loop_timer *again;
	struct instant until; /* for the lock */
	bool told; /* the wait for the lock was logged */
	bool locked, run_made; /* this node has the lock; it has created the run directory */
	struct opening_listener {
		enum endpoint_kind kind;
		char *where; /* HOST:PORT or a path */
	} listeners[CONF_LISTENERS_MAX];
	size_t count, opened; /* of the listeners, which are opened in order */
	struct binding *binding; /* NULL: not begun yet, or done */
};

/* Calls over() in a later turn, when everything is open. Borrows `env` and `sockets`, which must have space for
 * LISTEN_MAX. */
void opening_start(
    struct opening *o, struct child_env *env, int *sockets, void (*over)(void *arg), void *arg);
/* Closes everything that was opened. May be called at any time. */
void opening_fini(struct opening *o);

#endif
