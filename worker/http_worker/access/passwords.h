#ifndef WORKER_HTTP_WORKER_ACCESS_PASSWORDS_H
#define WORKER_HTTP_WORKER_ACCESS_PASSWORDS_H

#include "worker/http_worker/role.h"

/*
 * Runs bcrypt for the flights that have a password (`has_plain` in struct operation). It has a lane of low priority, on which
 * addresses take turns. An address may have to pause before it tries a name again (wrong_passwords.h). Other addresses and
 * other names do not wait for that.
 */

/* Takes the password of a new flight, which has kept its operation. A write goes to `dispatch` when it has its hash.
 * Before that, the flight may be a read of the stored hash, which replaces `op`. */
void passwords_take(struct flight *f, struct operation *op, void (*dispatch)(struct flight *f));
/* Returns true if this answer has a hash to compare. `conclude` then gets the verdict. */
bool passwords_check_login(struct flight *f, const struct ipc_answer *a,
    void (*conclude)(struct flight *f, const struct ipc_answer *a));
/* Call it when a flight with a password ends. */
void passwords_drop(struct flight *f);
/* Ends the pauses that are over, and refuses repeated wrong passwords. */
void passwords_tick(struct passwords *p);

#endif
