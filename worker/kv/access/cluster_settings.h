#ifndef WORKER_KV_ACCESS_CLUSTER_SETTINGS_H
#define WORKER_KV_ACCESS_CLUSTER_SETTINGS_H

#include "worker/kv/txn/run_context.h"

/* Adds a record of TABLE_ACCESS that is one number to the changes. */
enum err access_put_number(struct kv *kv, const char *key, uint64_t number, struct kv_changes *changes);

/* The steps for principals_settings(). kv.h has the other way to change them, kv_found_strict(). */
enum err step_put_settings(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_get_settings(struct run *r, const struct kv_step *s, struct kv_step_result *said);
/* The step for principals_backup_record(). */
enum err step_set_backup_record(struct run *r, const struct kv_step *s, struct kv_step_result *said);

#endif
