#ifndef TESTS_SIM_ACCESS_LAWS_H
#define TESTS_SIM_ACCESS_LAWS_H

#include "tests/sim/universe.h"

/*
 * What a user may be answered. results.c has compared each entry with the model already, so no node applies a write that is
 * not granted at its index.
 *
 *	a write is applied under the principal of its credential
 *	a read shows exactly what was granted at one index; if it is linearizable, at an index from after it was sent
 *	with access control on, a stale read is of a state that was the newest within the grace
 *	a watch gets no event from after the last index at which it was granted
 *	a token counts for no request after every clock has passed its expiry, and gets no event from after that
 *	an event has its author only if the watcher could see authors at some index from that event on
 *	a request is refused only if it lacked a right at some index; unless it is stale, at one from after it was sent
 *	a node that has applied a revocation takes no earlier login, whether it has that state from its disk, its log or an image
 *	every node has the secret of the hash that was first proposed since access control was switched on; in the end there is one
 *
 * Anybody may also get what anonymous would get, because a node that lags may not know a credential yet.
 */

bool access_is_refusal(unsigned error);
/* The model has applied another entry. */
void access_laws_on_entry(struct universe *u);
void access_laws_on_answer(struct universe *u, const struct user *user, const struct ipc_answer *a);
void access_laws_on_turn(struct node *n);
bool access_laws_are_met(struct universe *u);

#endif
