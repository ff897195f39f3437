#ifndef WORKER_KV_LEASE_LIFETIMES_H
#define WORKER_KV_LEASE_LIFETIMES_H

#include "worker/kv/txn/run_context.h"

/* A key is permanent, or ends with a lease, or has a deadline of its own. This file keeps the rows of the last two. */

/* Call it after a put. Sets the key's deadline, or checks that its lease lives. */
void lifetimes_put(struct run *r, const struct kv_step *s);
/* Call it after each step. Updates the rows of the keys that it has changed. Returns r->error. */
enum err lifetimes_follow(struct run *r);

/* The steps of these names (kv.h). They return r->error. */
enum err step_refresh(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_time_left(struct run *r, const struct kv_step *s, struct kv_step_result *said);

#endif
