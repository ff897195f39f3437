#ifndef TESTS_SIM_LOCK_LAWS_H
#define TESTS_SIM_LOCK_LAWS_H

#include "tests/sim/lease_laws.h"

/*
 * The laws of locks, checked on the changes that a node makes. A failure begins with the name of its law.
 *
 *	token		each grant of a lock has a higher token than all before it, also after a restore
 *	fenced		no fenced write follows one with a higher token
 *	in order	a grant passes no earlier waiter that goes on waiting
 *	last		a lease that ends in parts keeps its locks while its keys go
 *	held		a client is only given a lock that it has held, confirmed, at some moment since it asked
 */

/* The name of a lock is MODEL_LOCK and a digit. It guards the key LOCK_GUARDED with that digit, whose value is the token. */
#define LOCKS 2
#define LOCK_GUARDED MODEL_LEASED "/guarded"

struct lock_laws {
	uint64_t granted[LOCKS], fenced[LOCKS]; /* the highest tokens */
};

/* A node has made this change in the model's last entry. A deletion has only its key. */
void lock_laws_on_change(struct universe *u, const struct kv_record *was, const struct kv_record *is);
/* A client is told that it holds this lock. */
void lock_laws_on_told(
    struct universe *u, const struct sending *s, struct bytes name, const struct kv_lock *lock);

#endif
