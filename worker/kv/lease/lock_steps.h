#ifndef WORKER_KV_LEASE_LOCK_STEPS_H
#define WORKER_KV_LEASE_LOCK_STEPS_H

#include "worker/kv/txn/run_context.h"

/* The steps on locks (kv.h). They return r->error. */
enum err step_lock(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_unlock(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_proclaim(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_withdraw(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_get_lock(struct run *r, const struct kv_step *s, struct kv_step_result *said);
/* r->out has records of locks from the offset `start` on. Puts the number of its waiters behind each. */
enum err lock_page_add_waiters(struct run *r, size_t start);

#endif
