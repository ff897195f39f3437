#ifndef WORKER_KV_LEASE_LEASE_STEPS_H
#define WORKER_KV_LEASE_LEASE_STEPS_H

#include "worker/kv/txn/run_context.h"

/* The steps on leases (kv.h). They return r->error. */
enum err step_grant(struct run *r, const struct kv_step *s);
enum err step_renew(struct run *r, const struct kv_step *s);
enum err step_revoke(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_get_lease(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_list_leases(struct run *r, const struct kv_step *s, struct kv_step_result *said);

#endif
