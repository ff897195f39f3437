#ifndef WORKER_KV_HISTORY_EXCERPTS_H
#define WORKER_KV_HISTORY_EXCERPTS_H

#include "worker/kv/txn/run_context.h"

/* Copies revisions out of the window, for a member that lacks them (backfill.h). */

/* Is this an encoded window_position? */
bool excerpts_position_is_valid(struct bytes encoded);
/* STEP_EXCERPTS. ERR_COMPACTED: the position is not above the floor, or has met a damaged segment. ERR_FUTURE. */
enum err step_excerpts(struct run *r, const struct kv_step *s);

#endif
