#ifndef WORKER_KV_FORMAT_FEATURE_H
#define WORKER_KV_FORMAT_FEATURE_H

#include <stddef.h>
#include <stdint.h>

/*
 * Different versions of the program must apply the same log in the same way. So the meaning of an operation depends on
 * the feature level of the state to which it is applied (features.def), and never on the version. Level 0 is the
 * behaviour of the first version.
 */

/* The highest level that this program knows: the last row of the table. */
#define FEATURE_LEVEL_MOST 18
/* The highest level that the previous release knows, and its version. A node refuses peers that know less. */
#define FEATURE_LEVEL_PREVIOUS 17
#define VERSION_PREVIOUS "0.16"
/* From this level on, the revision counts the entries that changed a key. Below it, the revision is the log index. */
#define FEATURE_LEVEL_REVISIONS 2
#define FEATURE_LEVEL_LEASES 3
#define FEATURE_LEVEL_ACCESS 4
#define FEATURE_LEVEL_SETS 5
#define FEATURE_LEVEL_CONFIRMED_GRANTS 5
#define FEATURE_LEVEL_VALUE_FILES 6
/* From this level on, a delete of a range counts neither values nor visits. */
#define FEATURE_LEVEL_LARGE_DELETES 6
#define FEATURE_LEVEL_ETCD 7
#define FEATURE_LEVEL_BROWSING 8
#define FEATURE_LEVEL_SESSIONS 8
#define FEATURE_LEVEL_ALLOWANCES 9
#define FEATURE_LEVEL_SMALL_EXPIRY 9
#define FEATURE_LEVEL_PURGE 9
#define FEATURE_LEVEL_BACKFILL 9
#define FEATURE_LEVEL_UNOWNED_LEASES 9
/* A program that restores only to revisions of 16 digits refuses the data of this level. */
#define FEATURE_LEVEL_SHORT_REVISIONS 9
#define FEATURE_LEVEL_QUOTAS 10
#define FEATURE_LEVEL_ETCD_MEMBERS 11
#define FEATURE_LEVEL_LARGE_VALUES 11
#define FEATURE_LEVEL_NEGATIVE_LEASES 11
#define FEATURE_LEVEL_ROLES 12
#define FEATURE_LEVEL_RENEWALS 13
#define FEATURE_LEVEL_LOGIN_EPOCHS 13
#define FEATURE_LEVEL_HASH_SECRET 13
#define FEATURE_LEVEL_SETTINGS 14
#define FEATURE_LEVEL_FRESH_IDS 14
#define FEATURE_LEVEL_BACKUP_RECORD 15
#define FEATURE_LEVEL_BYLINES 16
#define FEATURE_LEVEL_TOKEN_EXPIRY 16
#define FEATURE_LEVEL_FIRST_NAMES 16
#define FEATURE_LEVEL_ISSUERS 17
#define FEATURE_LEVEL_EARLIER_EXPIRY 17
#define FEATURE_LEVEL_TERM_LEAPS 18 /* programs that know it also know RAFT_FIRST_TERM_MAX */
#define FEATURE_LEVEL_WAITER_SIGN_ONS 18

/* Describes what a level adds, as a phrase for operators. Static memory. */
const char *feature_text(unsigned level);

/* The limits that apply enforces. An operation that exceeds one of them results in TOO_LARGE, and nothing of it is
 * applied. */
struct kv_limits {
	size_t key_bytes, value_bytes, content_type_bytes, token_bytes;
	size_t delete_keys, delete_bytes; /* of one operation */
	size_t page_keys, page_bytes;
	size_t page_visit_bytes; /* a page ends when this much was read for it */
	size_t txn_steps; /* and the same number of guards, nested ones included */
	size_t txn_depth;
	size_t txn_bytes; /* checked only before a proposal */
	size_t txn_visits; /* records that it looks at in ranges */
	size_t txn_visit_bytes; /* of those, and of the records that it compares, gets or replaces */
	size_t result_bytes, token_result_bytes;
	uint64_t tokens, token_life_ms;
	uint64_t grant_ttl_ms;
	size_t lease_keys; /* that end with their lease at one revision */
};

/* The limits at a feature level. Static memory. */
const struct kv_limits *kv_limits(unsigned level);

#endif
