#ifndef WORKER_ETCDFILE_REPLAY_H
#define WORKER_ETCDFILE_REPLAY_H

#include "worker/etcdfile/import.h"

/*
 * Applies the entries of etcd's log that its database lacks. etcd judges a request only when it applies it, so its log has many that
 * it has refused. These get the verdicts of etcd 3.5, also where Holdfast's own would differ.
 */

/* Could it change keys, leases, users or roles? */
bool replay_may_change(const Etcd__RaftRequest *q);
/* Without a builder, it only checks that Holdfast could take what the request writes. */
bool replay_entry(struct importer *im, uint64_t index, const Etcd__RaftRequest *q);

/* --- its parts --- */

/* replay_auth.c */
bool replay_is_admin(const struct importer *im, const Etcd__RequestHeader *who);
bool replay_permits(const struct importer *im, const Etcd__RequestHeader *who, enum kv_right right,
    ProtobufCBinaryData key, ProtobufCBinaryData end);
bool replay_edits_users(const Etcd__RaftRequest *q);
void replay_user_edit(struct importer *im, uint64_t index, const Etcd__RaftRequest *q);

/* replay_txn.c: runs a Txn whose caller may ask for it. */
void replay_txn(struct importer *im, const Etcd__TxnRequest *q);
/* For import_each_key(). */
bool replay_delete_key(struct importer *im, const void *arg, struct bytes key);
/* Was this lease granted? */
bool replay_has_lease(struct importer *im, int64_t id);

#endif
