#ifndef WORKER_API_ETCD_SERVED_H
#define WORKER_API_ETCD_SERVED_H

#include "worker/api/etcd/rpc/unary.h"

/* The unary methods of KV, Lease, Cluster, Maintenance, Lock, Election and Auth (docs/move/ETCD.md). */

extern const struct unary etcd_range, etcd_range_stream; /* range.c */
extern const struct unary etcd_put, etcd_delete_range, etcd_compact; /* write.c */
extern const struct unary etcd_txn; /* txn.c */
extern const struct unary etcd_lease_grant, etcd_lease_revoke, etcd_lease_time_to_live,
    etcd_lease_leases; /* lease.c */
extern const struct unary etcd_member_list, etcd_move_leader; /* members.c */
extern const struct unary etcd_member_add, etcd_member_promote, etcd_member_update,
    etcd_member_remove; /* member_changes.c */
extern const struct unary etcd_status, etcd_hash, etcd_defragment; /* maintenance.c */
extern const struct unary etcd_alarm; /* alarm.c */
extern const struct unary etcd_downgrade; /* downgrade.c */
extern const struct unary etcd_hash_kv; /* hash.c */
extern const struct unary etcd_unlock; /* lock.c */
extern const struct unary etcd_proclaim, etcd_resign, etcd_leader; /* election.c */
extern const struct unary etcd_auth_enable, etcd_auth_disable, etcd_user_add, etcd_user_delete,
    etcd_user_password, etcd_user_grant, etcd_user_revoke, etcd_role_add, etcd_role_delete, etcd_role_grant,
    etcd_role_revoke; /* edits.c */
extern const struct unary etcd_auth_status, etcd_user_get, etcd_user_list, etcd_role_get,
    etcd_role_list; /* queries.c */

#endif
