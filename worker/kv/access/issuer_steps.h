#ifndef WORKER_KV_ACCESS_ISSUER_STEPS_H
#define WORKER_KV_ACCESS_ISSUER_STEPS_H

#include "worker/kv/txn/run_context.h"

/* Is this PUT_ISSUER or DELETE_ISSUER well-formed, and within the limits? */
bool issuer_step_is_valid(const struct kv_step *s);

/* They return a refusal, or the table's error. */
enum err step_put_issuer(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_delete_issuer(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_get_issuer(struct run *r, const struct kv_step *s, struct kv_step_result *said);
enum err step_list_issuers(struct run *r, const struct kv_step *s, struct kv_step_result *said);

#endif
