#ifndef WORKER_KV_ACCESS_FIRST_ADMINS_H
#define WORKER_KV_ACCESS_FIRST_ADMINS_H

#include "worker/kv/access/principals.h"

/*
 * If a request switches access control on, the cluster is open until that request. So a new cluster can instead begin with
 * admins that are known by their client certificates (docs/decisions/0104).
 */

/* Appends the rows (users.h) that make each name an admin's and switch access control on, as of this index. It leaves out a name
 * with which the state has begun before, and which an admin has since taken away. It appends nothing if there are no names. */
void first_admins_put_rows(
    const struct principals *all, const struct kv_first_admins *first, uint64_t index, struct buf *rows);

/* The settings that entry 1 of a cluster with these admins is to carry: the clusters of holdfastctl init show authors. */
uint64_t first_admins_choose_settings(struct bytes names);

#endif
