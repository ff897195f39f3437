#ifndef TESTS_SIM_QUOTA_LAWS_H
#define TESTS_SIM_QUOTA_LAWS_H

#include "tests/sim/universe.h"

/*
 * Quotas. results.h has the law that every node judges each write as the model does. This file adds:
 *
 *	the use that a node keeps for a quota equals a recount of the model's keys
 *	the alarm is on exactly when it is in the model
 *
 * The admin of users.h sets quotas that only its users can reach, and raises the alarm. squeeze.h sets the options [state] quota.
 */

/* May a client whose keys have no quota of their own get ERR_QUOTA? */
bool quota_laws_may_refuse(const struct universe *u);
/* Draws a step that sets or deletes the quota of this prefix. It borrows from `value`. */
struct kv_step quota_draw_step(struct random *dice, struct bytes prefix, struct buf *value);
/* The node has applied an entry. `is_first`: no node has before. */
void quota_laws_on_entry(struct universe *u, const struct node *n, const struct kv *kv, bool is_first);

#endif
