#ifndef WORKER_KV_ACCESS_ACCESS_STEPS_H
#define WORKER_KV_ACCESS_ACCESS_STEPS_H

#include "worker/kv/txn/run_context.h"

/* Is this change of principals, roles or settings well-formed, and within the limits? */
bool access_change_is_valid(const struct kv_step *s, unsigned level);
/* Adds the rows (users.h) to the run's changes. Returns its error. */
enum err access_write_rows(struct run *r, struct bytes rows);

/* The steps of access control (kv.h). They return a refusal, or the table's error. */
enum err step_put_principal(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_amend_rights(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_whoami(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_delete_principal(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_set_access(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_set_hash_secret(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_get_access(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_get_principal(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_list_principals(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_edit_users(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_get_user(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_get_role(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_get_login(struct run *r, const struct kv_step *s, struct kv_step_result *said);

#endif
