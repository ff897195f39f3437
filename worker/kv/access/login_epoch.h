#ifndef WORKER_KV_ACCESS_LOGIN_EPOCH_H
#define WORKER_KV_ACCESS_LOGIN_EPOCH_H

#include "worker/kv/txn/run_context.h"

/* The entries that raise principals_login_epoch(). kv.h has the other one, kv_retire_logins(). */
enum err step_revoke_logins(struct run *r, const struct kv_step *s, struct kv_step_result *said);

#endif
