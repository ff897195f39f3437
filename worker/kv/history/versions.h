#ifndef WORKER_KV_HISTORY_VERSIONS_H
#define WORKER_KV_HISTORY_VERSIONS_H

#include "worker/kv/txn/run_context.h"

/* The steps that tell what this node's window holds: the versions of a key, and the times of revisions (steps.def). */

/* STEP_HISTORY. ERR_COMPACTED: the page would begin below the floor. Also the errors of the table and the value files. */
enum err step_history(struct run *r, const struct kv_step *s, struct kv_step_result *result);
/* For a STEP_GET below the floor: lets the view show the floor, if the key's version there is the one that it had at the step's
 * revision. That version is neither compacted nor forgotten, and a history lists it. Else ERR_COMPACTED. Also the table's errors. */
enum err versions_aim_below_floor(struct run *r, const struct kv_step *s);
/* STEP_FIND_REVISION and STEP_GET_REVISION. `count` is the number of stamps. Error: ERR_FUTURE. */
enum err step_revision(struct run *r, const struct kv_step *s, struct kv_step_result *result);

/* Appends the kv_reach with which the result of each step on the window begins. `reached`: the step has met the floor. */
void reach_put(struct kv *kv, bool reached, struct buf *out);
/* Finds the kv_reach in the result of a read that begins with such a step. False: it does not, or it has failed. */
bool reach_of_result(const struct kv_result *result, struct kv_step_result *step, struct kv_reach *out);

#endif
