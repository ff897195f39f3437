#ifndef DAEMON_OPENING_H
#define DAEMON_OPENING_H

#include "common/net/binding.h"
#include "daemon/child.h"
#include "daemon/listeners.h"

/*
 * Gets what a node needs before its workers start, and may have to wait for it: the lock on the data directory, for
 * up to five seconds while a predecessor is exiting, and the sockets for HTTP (common/net/binding.h). Signals are handled
 * in the meantime. Errors end the process (common/net/binding.h, daemon/datadir.h).
 */
struct opening {
	struct child_env *
	    env; /* whose lock and sockets this fills in; what is read of its configuration does not change */
	void (*over)(void *arg);
	void *arg;
	struct loop_timer *again;
	struct instant until; /* for the lock */
	bool told; /* the wait for the lock was logged */
	bool locked, run_made; /* this node has the lock; it has created the run directory */
	struct listeners listeners;
	size_t opened; /* of them, in order */
	bool is_over;
	struct binding *binding; /* NULL: not begun yet, or done */
};

/* Calls over() in a later turn, when everything is open. Borrows `env`. */
void opening_start(struct opening *o, struct child_env *env, void (*over)(void *arg), void *arg);
/* Before a reload: gives env the sockets of the new [consul] listen. On ERR_BAD_REQUEST nothing has changed, and *why has
 * only the reason. */
enum err opening_follow(struct opening *o, const struct conf *to, struct buf *why);
/* Closes everything that was opened. May be called at any time. */
void opening_fini(struct opening *o);

#endif
