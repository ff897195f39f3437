#ifndef WORKER_ETCDFILE_IMPORT_USERS_H
#define WORKER_ETCDFILE_IMPORT_USERS_H

#include "worker/etcdfile/import.h"
#include "worker/kv/access/principals.h"

/* Early versions of etcd store permissions that cover no key. They still shape its tree (permission_tree.h). So im->principals has
 * them in this realm, for which etcd has no use, and the builder does not get them. */
#define REALM_VOID REALM_LOCKS

/* Makes im->principals of etcd's users and roles. */
bool import_users(struct importer *im, const struct bolt *db);
/* Gives them to the builder. */
bool import_write_users(struct importer *im, bool enforced);

/* The grant borrows from the permission. False: Holdfast cannot hold it. */
bool import_grant_of(const Etcd__Permission *p, struct kv_grant *g);
/* Applies the rows of users.h to im->principals, and frees them. */
void import_access_rows(struct importer *im, struct buf *rows);
/* These fail unless Holdfast takes the name, and the hash of the password, which may be empty. */
bool import_check_user(struct importer *im, struct bytes name, struct bytes hash);
bool import_check_role(struct importer *im, struct bytes name);

#endif
