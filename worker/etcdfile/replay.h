#ifndef WORKER_ETCDFILE_REPLAY_H
#define WORKER_ETCDFILE_REPLAY_H

#include "worker/etcdfile/import.h"

/*
 * Applies the entries of etcd's log that its database lacks. etcd judges a request only when it applies it, so its log has many that
 * it has refused. These get etcd's verdicts, also where Holdfast's own would differ. An entry on which etcd's releases disagree
 * (release.def) is a doubt, unless the importer has `last_version`.
 */

/* Call it before the first entry. It fails if `last_version` is no version. */
bool replay_begin(struct importer *im);
/* Could it change keys, leases, users or roles? */
bool replay_may_change(const Etcd__RaftRequest *q);
/* Without a builder it needs a census, and only checks that Holdfast could take what the request writes. */
bool replay_entry(struct importer *im, uint64_t index, const Etcd__RaftRequest *q);

/* --- its parts --- */

/* replay_verdict.c: would the rights of its user and the alarms let it pass? Without a builder, it says true if it cannot tell. */
bool replay_admits(struct importer *im, uint64_t index, const Etcd__RaftRequest *q);

/* replay_auth.c */
bool replay_edits_users(const Etcd__RaftRequest *q);
void replay_user_edit(struct importer *im, uint64_t index, const Etcd__RaftRequest *q);

/* replay_txn.c: runs a Txn whose caller may ask for it. */
void replay_txn(struct importer *im, const Etcd__TxnRequest *q);
/* For import_each_key(). */
bool replay_delete_key(struct importer *im, const void *arg, struct bytes key);
/* Was this lease granted? */
bool replay_has_lease(struct importer *im, int64_t id);

#endif
