#ifndef WORKER_KV_FORMAT_LIMITS_H
#define WORKER_KV_FORMAT_LIMITS_H

#include <stdint.h>

/* The limits of keys, operations, leases, locks and principals. */

/* Limits that apply enforces, as of FEATURE_LEVEL_MOST. Apply itself takes them from kv_limits(), because a limit may
 * change with a feature level, never with the program's version. */
#define KV_KEY_BYTES_MAX 4096
#define KV_VALUE_BYTES_MAX (1536 * 1024) /* unless an option allows large values */
#define KV_DELETE_KEYS_MAX 1000000
#define KV_DELETE_BYTES_MAX (256 * 1024 * 1024) /* of keys and records, without the values */
/* The same below FEATURE_LEVEL_LARGE_DELETES, with the values. */
#define KV_SMALL_DELETE_KEYS_MAX 10000
#define KV_SMALL_DELETE_BYTES_MAX (16 * 1024 * 1024)
/* A delete is one transaction of the table, whose log takes disk space until it ends. One that is not small needs about this much
 * for each row, and twice the bytes that KV_DELETE_BYTES_MAX counts. No delete needs more than KV_DELETE_ROOM_MAX. */
#define KV_DELETE_ROW_ROOM 512
#define KV_DELETE_ROOM_MAX ((uint64_t)4 << 30)
#define KV_PAGE_KEYS_MAX 1000
#define KV_PAGE_BYTES_MAX (2 * 1024 * 1024)
#define KV_PAGE_VISIT_BYTES_MAX (64 * 1024 * 1024)
#define KV_PAGE_SKIPS_MAX 10000 /* keys that a page of the past leaves out, because they did not exist then */
/* A page of STEP_USAGE ends at the first of these, so that it takes about a millisecond. */
#define KV_USAGE_KEYS_MAX 2000
#define KV_USAGE_READ_BYTES_MAX ((size_t)1024 * 1024) /* of keys and rows */
#define KV_USAGE_PAGE_BYTES_MAX ((size_t)64 * 1024) /* of its result */
#define KV_USAGE_DEPTH_MAX 32
#define KV_USAGE_LARGEST 10 /* the keys that a page names */
/* Other sizes follow from this one: an operation must fit into a frame between nodes (worker/replica/start.c) and into
 * a message between processes (worker/consensus/clients/http_workers.c). Earlier versions accepted larger operations, so a log
 * may hold them, and apply does not enforce this limit. */
#define KV_TXN_BYTES_MAX (8100 * 1024)
#define KV_TXN_STEPS_MAX 10000 /* and the same number of guards, nested ones included */
#define KV_TXN_DEPTH_MAX 129 /* etcd allows 128 levels with one operation each, and an empty one below them */
#define KV_SMALL_TXN_DEPTH_MAX 4 /* below FEATURE_LEVEL_ETCD, and in /v1 */
#define KV_TXN_KEPT_BYTES_MAX (16 * 1024 * 1024) /* of the values that KV_KEEP_VALUE writes again */
#define KV_TXN_VISITS_MAX 100000 /* records that it looks at in ranges */
#define KV_TXN_VISIT_BYTES_MAX (256 * 1024 * 1024)
/* The changes that the steps of one read may undo together, in addition to two passes over the whole window. */
#define KV_TXN_UNDOS_MAX 4000000
/* Each count passes the earlier changes of its operation. If that deletes more than KV_SMALL_DELETE_KEYS_MAX keys, all
 * together may pass this many. */
#define KV_TXN_RECOUNTS_MAX 32000000
#define KV_CONTENT_TYPE_BYTES_MAX 1024
#define KV_RESULT_BYTES_MAX (4 * 1024 * 1024)
#define KV_TOKEN_BYTES_MAX 256
#define KV_TOKEN_RESULT_BYTES_MAX (160 * 1024) /* holds the results of KV_TXN_STEPS_MAX puts */
#define KV_WATCH_RANGES_MAX 100
#define KV_TOKENS_MAX 1000000
#define KV_TOKEN_LIFE_MS (10 * 60 * 1000)
#define KV_GRANT_TTL_MS_MAX UINT64_C(9000000000000) /* etcd's; below FEATURE_LEVEL_ETCD it is KV_TTL_MS_MAX */
/* A lease that deletes its keys ends at one revision up to these sizes, if the disk has room for that. */
#define KV_LEASE_KEYS_MAX 100000
#define KV_LEASE_BYTES_MAX (128 * 1024 * 1024)

/* From FEATURE_LEVEL_LARGE_VALUES on. An operation has room for one such value and KV_TXN_STEPS_MAX steps. A result has room for two,
 * because an event brings the previous value along. */
#define KV_LARGE_VALUE_BYTES_MAX ((size_t)8 * 1024 * 1024)
#define KV_LARGE_TXN_BYTES_MAX ((size_t)9 * 1024 * 1024)
#define KV_LARGE_RESULT_BYTES_MAX (KV_RESULT_BYTES_MAX + 2 * KV_LARGE_VALUE_BYTES_MAX)

/* These are the same at all levels that have leases. To change one, move it to kv_limits() first. */
#define KV_TABLE_KEY_BYTES_MAX (KV_KEY_BYTES_MAX + 32) /* a key or a name, and some numbers */
#define KV_SEQUENCE_DIGITS 20
#define KV_TTL_MS_LEAST 1000
#define KV_TTL_MS_MAX (UINT64_C(366) * 24 * 60 * 60 * 1000)
#define KV_LEASE_ID_MAX ((uint64_t)INT64_MAX) /* higher ones stand for negative ids */
#define KV_LEASES_MAX 1000000
/* Other leases with more keys or bytes than this end in several parts. */
#define KV_PART_KEYS_MAX 1000
#define KV_PART_BYTES_MAX (16 * 1024 * 1024)
/* From this time to live on, a lease also has a bound in log time. A renewal that moves the bound adds the slack. */
#define KV_LONG_LEASE_MS (10 * 60 * 1000)
#define KV_LONG_LEASE_SLACK_MS (5 * 60 * 1000)
#define KV_LOCK_VALUE_BYTES_MAX 4096
#define KV_LOCK_WAIT_MS_MAX (24 * 60 * 60 * 1000)
#define KV_LOCK_DELAY_MS_MAX (60 * 60 * 1000)
#define KV_WAITERS_MAX 10000 /* of one lock */
#define KV_WAITING_TTL_MS_MAX 5000 /* the time to live of a lock's own lease, until the lock is granted */
#define KV_SESSION_BYTES_MAX (16 * 1024) /* of an encoded kv_session */

/* Likewise for access control. */
#define KV_PRINCIPALS_MAX 100000
#define KV_NAME_BYTES_MAX 64
#define KV_DIGEST_BYTES 32
#define KV_CERTIFICATE_BYTES_MAX 256
#define KV_GRANTS_MAX 100
#define KV_GRANT_BYTES_MAX (16 * 1024) /* of all prefixes of one principal */
#define KV_ANONYMOUS "anonymous" /* has the number 0, and can have only grants */
#define KV_USER_NAME_BYTES_MAX 256 /* of one of etcd's users, or of a role */
#define KV_ROLES_MAX 100000
#define KV_ROLE_GRANT_BYTES_MAX ((size_t)512 * 1024) /* of the encoded grants of one role */
#define KV_PRINCIPAL_ROLE_BYTES_MAX ((size_t)64 * 1024) /* of the encoded names of one principal's roles */
#define KV_ROOT "root" /* as a role it makes an admin, and need not exist */
#define KV_PASSWORD_HASH_BYTES 60 /* bcrypt */
#define KV_BCRYPT_COST_MAX 16 /* a login then takes seconds */
#define KV_NO_PASSWORD "!" /* in place of a hash, as in shadow(5) */
#define KV_ISSUERS_MAX 32 /* all of them fit into one result */
#define KV_ISSUER_BYTES_MAX ((size_t)256 * 1024) /* of an encoded kv_issuer */

/* Likewise for quotas. All of them fit into one result. */
#define KV_QUOTAS_MAX 10000
#define KV_QUOTA_PREFIX_BYTES_MAX ((size_t)1024 * 1024) /* of all prefixes together */
#define KV_QUOTA_COUNT_KEYS_MAX 2000 /* that one step counts */
#define KV_UNLIMITED UINT64_MAX /* in place of a limit of a quota */

#endif
