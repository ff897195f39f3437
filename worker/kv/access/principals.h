#ifndef WORKER_KV_ACCESS_PRINCIPALS_H
#define WORKER_KV_ACCESS_PRINCIPALS_H

#include <bsd/sys/tree.h>
#include <sys/queue.h>
#include <uthash.h>

#include "common/backup_record.h"
#include "worker/kv/access/issuers.h"
#include "worker/kv/access/reach.h"
#include "worker/kv/format/setting.h"

/*
 * TABLE_ACCESS in memory, so that a check costs no read. The table has each principal under its name. While access control is
 * on, it has the index at which it was switched on under ACCESS_SWITCH_KEY.
 *
 * The state machine has one such list. A replica keeps a copy for its loop. Principals are borrowed until the list changes.
 * Only one thread at a time may use a list, even to ask it (reach.h).
 */
struct principals;

#define ACCESS_SWITCH_KEY "!" /* like the next ones, it sorts before all names */
#define ACCESS_ROLE_PREFIX "\1" /* followed by the name */
#define ACCESS_REVISION_KEY "\2"
#define ACCESS_LOGIN_EPOCH_KEY "\5"
#define ACCESS_LOGIN_FLOOR_KEY "\6" /* the epoch that the last REVOKE_LOGINS began */
#define ACCESS_HASH_SECRET_KEY "\4"
#define ACCESS_SETTINGS_KEY "\7"
#define ACCESS_BACKUP_KEY "\10"
#define ACCESS_FIRST_NAMES_KEY "\11"
#define ACCESS_ISSUER_PREFIX "\12" /* followed by the name */

struct principal {
	struct kv_principal is; /* first; borrows from `record` */
	/* The next two include what its roles give it. */
	bool admin;
	struct reach *reach;
	uint64_t stamp; /* of its password and generation; a login counts only while it is the same */
	struct blob *record;
	UT_hash_handle by_name, by_number, by_digest, by_certificate;
	RB_ENTRY(principal) by_expiry, by_token_expiry;
	TAILQ_ENTRY(principal) in_token_users;
	LIST_ENTRY(principal) in_admins;
};

struct principals *principals_new(void);
struct principals *principals_copy(const struct principals *from);
/* Accepts NULL. */
void principals_free(struct principals *all);
/* Takes a change of TABLE_ACCESS; an empty record deletes. Copies. Errors: those of decoding the record. */
enum err principals_set(struct principals *all, struct bytes key, struct bytes record);
/* The same for all rows (users.h). Returns the first error; rows that the state machine has encoded or decoded have none. */
enum err principals_take_rows(struct principals *all, struct bytes rows);
/* Adds all records of the table. Also returns the table's errors. */
enum err principals_load(struct principals *all, struct table *t);

/* The index at which access control was switched on; 0: it is off. */
uint64_t principals_enforced(const struct principals *all);
size_t principals_count(const struct principals *all);
size_t principals_admins(const struct principals *all);
/* Leaves out those that are admins only by a role. */
size_t principals_admins_by_certificate(const struct principals *all);
size_t principals_token_users(const struct principals *all);
size_t principals_roles(const struct principals *all);
/* etcd's auth revision. It begins at 1, and counts the edits of users.h. */
uint64_t principals_revision(const struct principals *all);
/* No login of an earlier epoch is valid (docs/decisions/0082). It begins at 0. */
uint64_t principals_login_epoch(const struct principals *all);
/* Nor do logins of an earlier epoch than this one renew a lease. */
uint64_t principals_login_floor(const struct principals *all);
/* The bits of enum cluster_setting that are on. */
uint64_t principals_settings(const struct principals *all);
enum backup_record principals_backup_record(const struct principals *all);
/* The key of the digests that stand in for the state hash (docs/decisions/0084). Empty: none was set since access control was
 * last switched on. */
struct bytes principals_hash_secret(const struct principals *all);
/* The names of [access] first_admin with which this cluster and its predecessors have begun, with commas. Empty: none is recorded. */
struct bytes principals_first_names(const struct principals *all);
const struct issuers *principals_issuers(const struct principals *all);
/* Begins a walk along `by_name.next`. Its order differs from node to node. */
const struct principal *principals_first(const struct principals *all);
/* Likewise for admins, along `in_admins`. */
const struct principal *principals_first_admin(const struct principals *all);
/* Likewise for users that also have a token, along `in_token_users`. */
const struct principal *principals_first_token_user(const struct principals *all);
/* Likewise for roles: begin with NULL. */
const struct kv_principal *role_next(const struct principals *all, const struct kv_principal *before);
/* For the holders of roles. */
const struct reaches *principals_reaches(const struct principals *all);

/* Tokens expire by the time that the list was last told; that of the state machine is told none. Returns true if a token has
 * expired since the last call, or counts again because the clock was set back. */
bool principals_tell_time(struct principals *all, uint64_t wall_ms);
uint64_t principals_time(const struct principals *all);
/* Has any principal an expiry, or do JWTs count? If not, the list needs no time. */
bool principals_need_time(const struct principals *all);
/* For this many milliseconds after the time that was told, no token expires. UINT64_MAX: none will. */
uint64_t principals_time_left(const struct principals *all);
/* Counts the tokens that expire after `from_ms`, up to and including `to_ms`. It visits only those that have entered or left that
 * period since the last call. */
size_t principals_count_expiring(const struct principals *all, uint64_t from_ms, uint64_t to_ms);
/* Returns the principal whose token is the first to expire after this time, or NULL. Names decide a tie. */
const struct principal *principals_first_expiring(const struct principals *all, uint64_t from_ms);
const struct principal *principal_next_expiring(const struct principal *p);

/* What a change is about. A topic is one of these as a byte, and its data. A list of topics has each as wire bytes. */
enum access_topic {
	TOPIC_EVERYBODY, /* such as a setting or an issuer */
	TOPIC_STRANGERS, /* a credential that was not valid may have become so */
	TOPIC_REVISION, /* etcd's auth revision */
	TOPIC_PRINCIPAL, /* its number as a wire u64; it was written, or the time has passed its expiry */
	TOPIC_CERTIFICATE, /* a name of CREDENTIAL_CERTIFICATE that now stands for somebody */
	TOPIC_ROLE, /* its name */
};
void topic_put(struct buf *topics, enum access_topic kind, struct bytes data);
void topic_put_principal(struct buf *topics, uint64_t number);
/* Returns the topics of all changes since the last call, which the caller frees. A list notes them only from the first call on, which
 * returns TOPIC_EVERYBODY. */
struct buf principals_take_news(struct principals *all);

/* These return NULL if there is none. The anonymous principal always exists. */
const struct principal *principal_by_name(const struct principals *all, struct bytes name);
const struct principal *principal_by_number(const struct principals *all, uint64_t number);
const struct principal *principal_by_digest(const struct principals *all, struct bytes digest);
const struct principal *principal_by_certificate(const struct principals *all, struct bytes name);
const struct kv_principal *role_by_name(const struct principals *all, struct bytes name);

/* Accepts NULL. */
static inline bool principal_is_etcd_user(const struct principal *p)
{
	return p != NULL && (p->is.traits & TRAIT_ETCD_USER) != 0;
}

static inline bool principal_is_user(const struct principal *p)
{
	return principal_is_etcd_user(p) || p->is.password.size > 0;
}

#endif
