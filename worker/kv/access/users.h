#ifndef WORKER_KV_ACCESS_USERS_H
#define WORKER_KV_ACCESS_USERS_H

#include "worker/kv/access/principals.h"

/*
 * The steps of kv_step_edits_users(), with etcd's rules and in the order of its checks. They need no table, so the import of
 * etcd's log runs them too. `rows` are changes of TABLE_ACCESS: a key and its new record, each as wire bytes.
 */

bool users_edit_is_valid(const struct kv_step *s);
/* Appends the rows that a valid step changes at this index. Refusals, after which `rows` means nothing: ERR_NO_PRINCIPAL,
 * ERR_NO_ROLE, ERR_NAME_IN_USE, ERR_NOT_GRANTED, ERR_TOO_LARGE, and ERR_NO_ADMIN for what would lock the operator out. */
enum err users_edit(const struct principals *all, const struct kv_step *s, uint64_t index, struct buf *rows);

/* Each appends one row. The number 0 deletes it. */
void users_put_principal(struct buf *rows, const struct kv_principal *p);
void users_put_role(struct buf *rows, const struct kv_principal *role);
void users_put_number(struct buf *rows, const char *key, uint64_t number);

bool users_grant_is_valid(const struct kv_grant *g);
/* Can it be granted? */
bool users_have_role(const struct principals *all, struct bytes name);

#endif
