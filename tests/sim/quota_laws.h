#ifndef TESTS_SIM_QUOTA_LAWS_H
#define TESTS_SIM_QUOTA_LAWS_H

#include "tests/sim/universe.h"

/*
 * Quotas. results.h has the law that every node judges each write as the model does. This file adds:
 *
 *	the use that a node keeps for a quota equals a recount of the model's keys
 *
 * The admin of users.h sets quotas that only its users can reach. In some universes the nodes have different options [state] quota,
 * all out of reach. Their use still follows the writes, deletes and expiry of all clients.
 */

/* The option of this node. */
uint64_t quota_option_of(const struct universe *u, const struct node *n);
/* Draws a step that sets or deletes the quota of this prefix. It borrows from `value`. */
struct kv_step quota_draw_step(struct random *dice, struct bytes prefix, struct buf *value);
/* The node has applied an entry. `is_first`: no node has before. */
void quota_laws_on_entry(struct universe *u, const struct node *n, const struct kv *kv, bool is_first);

#endif
