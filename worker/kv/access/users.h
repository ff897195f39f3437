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
enum err users_edit(
    const struct principals *all, const struct kv_step *s, uint64_t index, unsigned level, struct buf *rows);

/* Each appends one row. The number 0 deletes it. */
void users_put_principal(struct buf *rows, const struct kv_principal *p);
void users_put_role(struct buf *rows, const struct kv_principal *role);
void users_put_number(struct buf *rows, const char *key, uint64_t number);

/* Fills an empty buffer with the name of the principal's own role (principal.h). Returns false if it has none. */
bool users_name_own_role(const struct principals *all, const struct kv_principal *p, struct buf *name);
/* Returns the principal whose own role has this name, or NULL. */
const struct principal *users_find_role_owner(const struct principals *all, struct bytes role);
/* Appends the roles as etcd's clients see them: with its own role, and with root if it is an admin. */
void users_put_shown_roles(const struct principals *all, const struct kv_principal *p, struct buf *roles);

/* Has it a credential that does not expire? One of etcd's users needs none, because it may come with its common name. With
 * CLUSTER_REFUSE_PASSWORDS, it counts only while etcd's JWTs do. */
bool users_can_sign_in(const struct principals *all, const struct kv_principal *p);
/* Could any admin sign in if these were the settings? */
bool users_keep_admin_under(const struct principals *all, uint64_t settings);
/* Is there an admin that can sign in, other than `except`, which may be NULL? Below FEATURE_LEVEL_REVOCATIONS every admin counts. */
bool users_have_usable_admin(const struct principals *all, const struct principal *except, unsigned level);

bool users_grant_is_valid(const struct kv_grant *g);
/* Are these valid grants within the limits for one principal? */
bool users_grants_fit(struct bytes grants);
/* Can it be granted? */
bool users_have_role(const struct principals *all, struct bytes name);

#endif
