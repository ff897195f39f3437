#ifndef TESTS_SIM_MODEL_H
#define TESTS_SIM_MODEL_H

#include "worker/kv/kv.h"
#include "worker/raft/entry.h"

/*
 * What the log means: every version of every key, kept for ever. It shares only the encodings with worker/kv. It knows no
 * size limits but the keys of a delete, and its tokens never expire, because the clients stay far from both.
 */

/* A restore moves the index by a multiple of this, and the revision then equals it. As a short base, it is in the year 2027. */
#define MODEL_RESTORE_STEP (UINT64_C(1) << 43)

/* A lock is kept like a key, so its name must begin with this, and no key may. */
#define MODEL_LOCK "!"
/* Only keys from this one on may have a lease. */
#define MODEL_LEASED "w"

enum item_kind { ITEM_NONE, ITEM_LEASE, ITEM_CLAIM, ITEM_TTL, ITEM_DELAY, ITEM_KEY_DELAY };

/* A lease, a lease's claim to a lock, a key's time to live, a lock's delay, or that of a key whose session has ended. */
struct model_item {
	enum item_kind kind;
	uint64_t lease;
	struct bytes name;
	uint64_t written, until_ms; /* the index that last set its time; its deadline or bound */
	bool waits; /* a claim, or a lease that was made for it */
	bool ended; /* a lease that has parts left, or a waiter that was passed for that reason */

	/* of a lease */
	bool detaches, unclean, session; /* a session also has `delay_ms` */
	uint64_t born, ttl_ms, owner;

	/* of a claim */
	bool own;
	uint64_t ticket, delay_ms;
	struct bytes value;
};

struct model_key {
	struct bytes name;
	struct kv_record *versions; /* oldest first; a deletion has version 0 */
	size_t count;
};

struct model_change {
	struct kv_record record, previous; /* `previous` is zeroed if the key was absent */
};

/* The first two are anonymous and an admin that stays. The last two are those of MODEL_FIRST_ADMINS, which no request changes. */
#define MODEL_PRINCIPALS 7
#define MODEL_DRAWN_PRINCIPALS 5
#define MODEL_NODES_NAME "nodes.test"
#define MODEL_OPERATOR_NAME "operator.test"
#define MODEL_FIRST_ADMINS MODEL_NODES_NAME ", " MODEL_OPERATOR_NAME
#define MODEL_ISSUER "corp"
struct model_access {
	uint64_t since; /* the index at which it was switched on; 0: it is off */
	uint64_t login_epoch, login_floor; /* the least epochs of a login, and of an ended one */
	uint64_t settings; /* enum cluster_setting */
	uint64_t backup_record;
	struct bytes hash_secret; /* empty: none */
	struct {
		uint64_t stamp; /* 0: there is none */
		uint64_t principal; /* the number in its only rule */
	} issuer;
	struct kv_principal list[MODEL_PRINCIPALS]; /* one without a name does not exist */
};

/* A quota has no use here. That is counted whenever it is needed. */
struct model_quota {
	struct kv_quota limits; /* the state quota has the number 0 */
	struct bytes uncounted; /* as in struct quota_record */
};

/* The state after one entry. */
struct model_point {
	uint64_t index, time_ms, revision, compacted;
	uint64_t
	    compacted_at; /* answers that were remembered before this index, up to `compacted`, have no values */
	unsigned level;
	uint64_t counted_from; /* no node knows the past before this revision */
	uint64_t changes, replaced_bytes; /* of all entries so far; the bytes of keys and old values */
	uint64_t replaced_row_bytes; /* the same, but no value counts more than a stub must have */
	const struct model_item *items; /* oldest first */
	size_t item_count;
	const struct model_access *access;
	struct bytes members; /* as in an ENTRY_CONFIG */
	const struct model_quota *quotas; /* in the order of a list */
	size_t quota_count;
	uint64_t key_bytes; /* of all keys, by model_bytes_of() */
	uint64_t alarm; /* as alarm_record.wanted; 0: it is off */
	struct blob *entry; /* keys and versions borrow from it */
	struct blob *result; /* an encoded kv_result; empty if the entry is no write */
};

struct model {
	struct model_key *keys; /* sorted */
	size_t key_count;
	struct model_change *changes; /* in the order in which they were made */
	size_t change_count;
	struct model_point *points; /* from index 0 on */
	size_t point_count;
	struct model_token *tokens;
	void **kept;
	size_t kept_count;
	uint32_t small_delete_keys, large_delete_keys; /* as in the plan */
	uint64_t large_deletes; /* entries that have deleted more than the small limit */
	uint64_t
	    excess_cost; /* with which the next write is refused; 0: it is not. The model has no rows, so the caller sets it */
	uint64_t room, caller; /* of the write that is being applied */
	struct bytes byline; /* likewise, for its versions */
	uint8_t *last_byline; /* the same for its deletions, which all get what the entry has at its end */
	uint64_t chosen_id; /* for a grant without an id: any unused one is right, so the caller sets it */
};

void model_init(struct model *m);
void model_fini(struct model *m);

/* Applies the entry that follows the last point. */
void model_apply(struct model *m, const struct entry *e);
/* Appends a result as it is replayed after a compaction. */
void model_forget_values(struct bytes result, struct buf *out);
/* Takes the authors out of a result, unless this model_viewer() may see them. */
void model_withhold_authors(
    const struct model_access *a, const struct kv_principal *viewer, struct buf *result);
/* The write that is being applied has ended a key whose time was up. */
void model_mark_expiry(struct model *m);
/* Forgets the entries after this index, and all tokens. */
void model_go_back(struct model *m, uint64_t index);
/* Forgets the entries after this index, and goes on as a cluster that was restored from there. Once only. */
void model_restore(struct model *m, uint64_t index, uint64_t base, struct bytes members);

/* Points are valid until the model changes. */
const struct model_point *model_last(const struct model *m);
/* NULL: there is no such entry. */
const struct model_point *model_at_index(const struct model *m, uint64_t index);
/* Returns the entry that made this revision, or NULL. */
const struct model_point *model_at_revision(const struct model *m, uint64_t revision);

/* Returns the position of the first key that is not below this one. */
size_t model_seek(const struct model *m, struct bytes key);
/* Adds the newest version of a key. Borrows its bytes. */
void model_add(struct model *m, const struct kv_record *version);
/* Forgets the versions after this revision. */
void model_undo(struct model *m, uint64_t revision);
/* Counts the changes up to this revision. */
size_t model_changes_until(const struct model *m, uint64_t revision);

/* Returns a copy that lives as long as the model. */
const void *model_keep(struct model *m, struct bytes b);
/* Makes room for one more in a list. The capacity is always a power of two. */
void *model_grow(void *list, size_t count, size_t size);
bool model_is_lock(struct bytes name);
bool model_same_record(const struct kv_record *a, const struct kv_record *b);

/* ---- model_leases.c ---- */

/* Both return NULL if there is none. */
const struct model_item *model_item(
    const struct model_point *p, enum item_kind kind, uint64_t lease, struct bytes name);
const struct model_item *model_live_lease(const struct model_point *p, uint64_t id);
/* How long a lease lasts without a renewal. */
uint64_t model_life_ms(const struct model_item *lease);
/* Has the claim got its lock from the line, and has no node confirmed that yet? Both may be NULL. */
bool model_is_unconfirmed(const struct model_item *claim, const struct model_item *lease);
/* May this model_viewer() renew the lease with KV_IF_PUBLIC? Both may be NULL. */
enum err model_judge_renewal(
    const struct model_access *a, const struct kv_principal *viewer, const struct model_item *lease);
/* Does it end at `until_ms`? */
bool model_has_deadline(const struct model_item *i);
/* Does to the items of this point what a restore does. */
void model_restore_items(struct model *m, struct model_point *next);

/* ---- model_access.c. Principals with grants use only keys and prefixes. ---- */

extern const struct model_access model_no_access;
/* Static memory. */
struct bytes model_principal_name(size_t place);
/* Appends the credential of a login that the principal makes now. */
void model_put_login(const struct model_access *a, const struct kv_principal *p, struct buf *out);
bool model_removal_ends_logins(const struct model_access *a, unsigned level);
/* Applies an ENTRY_CONFIG to the members of `next`, and to its logins. */
void model_set_members(struct model *m, struct model_point *next, struct bytes members);
/* These return NULL for an unknown token, login or caller. */
const struct kv_principal *model_by_credential(const struct model_access *a, struct bytes credential);
const struct kv_principal *model_by_caller(const struct model_access *a, struct kv_caller caller);
/* Returns the principal if its grants limit it, else NULL. */
const struct kv_principal *model_viewer(const struct model_access *a, const struct kv_principal *p);
/* Does a JWT count that was judged under this stamp of the issuer? */
bool model_accepts_stamp(const struct model_access *a, uint64_t stamp);
bool model_sees_authors(const struct model_access *a, const struct kv_principal *viewer);
/* Has it this right on all keys that begin with `prefix`? */
bool model_grants(const struct kv_principal *p, enum kv_right right, struct bytes prefix);
/* Has it any grant to write? */
bool model_writes(const struct kv_principal *p);
/* May it run the txn? `whole`: its lists must not be partial. */
enum err model_judge(
    const struct model_access *a, const struct kv_principal *p, struct bytes txn, bool whole);

/* ---- model_quotas.c. ---- */

/* What a record counts for quotas. A lock and an absent key count nothing. */
uint64_t model_bytes_of(const struct kv_record *r);
/* Returns the quota with its use at this revision. */
struct kv_quota model_quota_at(const struct model *m, const struct model_quota *quota, uint64_t revision);

/* ---- model_txn.c ---- */

/* The record of a key or a lock. If there was none, it has only the key. */
struct kv_record model_get(const struct model *m, struct bytes key, uint64_t revision);
/* For a name that is not below `key`. */
bool model_is_within(struct bytes name, enum kv_scope scope, struct bytes key, struct bytes to);
/* Runs a write; `result` must be empty. `next` begins as the point of an entry that changes nothing. False: the write is
 * refused. */
bool model_write(struct model *m, const struct kv_principal *viewer, struct bytes txn,
    struct model_point *next, struct buf *result);
struct model_reach {
	uint64_t named; /* the oldest revision that a step names */
	uint64_t needed; /* the highest floor with which a node can answer */
};
/* Like the last, for a read on a node that is at `revision` and has forgotten nothing. */
struct model_reach model_read(struct model *m, const struct kv_principal *viewer, struct bytes txn,
    uint64_t revision, struct buf *result);

#endif
