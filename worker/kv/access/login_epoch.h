#ifndef WORKER_KV_ACCESS_LOGIN_EPOCH_H
#define WORKER_KV_ACCESS_LOGIN_EPOCH_H

#include "worker/kv/txn/run_context.h"

/* The entries that raise principals_login_epoch(). kv.h has the other one, kv_retire_logins(). */
enum err step_revoke_logins(struct run *r, const struct kv_step *s, struct kv_step_result *said);
/* The logins that etcd has signed before a migration know no epoch. They end when the auth revision rises, so this raises it. */
enum err kv_end_etcd_jwts(struct kv *kv, struct kv_changes *changes);

#endif
