#ifndef WORKER_KV_KV_H
#define WORKER_KV_KV_H

#include "worker/kv/format/format.h"
#include "worker/kv/origin.h"
#include "worker/kv/table/table.h"

/*
 * The state machine, which applies operations to tables. It is pure: no clock, no option, no locale, no randomness. The
 * same entries in the same order give the same tables, results and hash on every node (C12). An entry's position and
 * time are plain numbers here, not Raft's types.
 */

/* One change of one record; empty bytes stand for "no record". The old one may be a stub (record.h). Borrowed from the list of
 * changes. */
struct kv_change {
	enum kv_table table;
	struct bytes key, old_record, new_record;
	bool superseded; /* the entry changes this key again */
};
typedef enum err (*kv_change_visitor)(void *arg, const struct kv_change *change);

/* The changes of one entry, in order. The tables, the state hash, the window and a running image scan are updated from
 * this list alone. Of a large delete it lists only the first keys, and has the others as ranges (changes.h). */
struct kv_changes;
struct kv_changes *kv_changes_new(void);
void kv_changes_free(struct kv_changes *c);
void kv_changes_clear(struct kv_changes *c);
/* These three know only the listed changes. */
bool kv_changes_touch(const struct kv_changes *c, enum kv_table table);
size_t kv_changes_count(const struct kv_changes *c);
struct kv_change kv_changes_at(const struct kv_changes *c, size_t i);
/* Returns the number of all changes, listed or not. */
uint64_t kv_changes_total(const struct kv_changes *c);
/* Returns the bytes of all changed keys and of their old rows. */
uint64_t kv_changes_replaced_bytes(const struct kv_changes *c);
/* An entry is *large* if it has deleted ranges or more than KV_LISTED_DEFAULT changes. The rows that it deletes are removed in steps
 * (removals.h). */
#define KV_LISTED_DEFAULT 4096
bool kv_changes_are_large(const struct kv_changes *c);
/* Sets another number, which outlasts kv_changes_clear(). No result depends on it, so nodes may differ. */
void kv_changes_set_listed_max(struct kv_changes *c, size_t changes);
/* Tells whether feed_add() will get the changes; so it is assumed until then. If not, a large delete may take less memory. */
void kv_changes_set_fed(struct kv_changes *c, bool is_fed);

/* A 128-bit sum of the hashes of (table, key, record), for all tables but TABLE_META. Equal states have equal sums, in
 * whatever order their records were written. */
struct kv_hash {
	uint64_t high, low;
};

/* What the rest of a node knows about the quotas. */
struct kv_quota_facts {
	uint64_t count; /* the state quota included */
	uint64_t counting; /* those whose use is not complete yet */
	uint64_t state_bytes; /* the limit of the state quota; 0: there is none */
	bool alarm; /* no write may add bytes */
	uint64_t alarm_member; /* that an admin has named with it, or 0 */
};

/* Kept in TABLE_META, and committed together with the records that it describes. */
struct kv_meta {
	uint64_t applied_term, applied_index;
	uint64_t time_ms; /* the log time reached so far */
	uint64_t tokens; /* in the table of tokens */
	struct kv_hash hash;
	unsigned level; /* the feature level; stored in TABLE_SETTINGS, the same on all nodes */
	uint64_t revision; /* of the last change of a key or a lock; at least 1 */
	uint64_t compacted; /* no node reads below this revision; stored in TABLE_SETTINGS */
	uint64_t
	    moved; /* the revision of the last kv_move_log(), which may have undone any change; 0: none */
	struct kv_origin origin; /* of TABLE_SETTINGS, like the former */
	uint64_t sessions_index; /* of the last entry that opened or ended a session; in TABLE_LEASES */
	int64_t
	    token_growth; /* the bytes by which the table of tokens has grown since kv_open(); not stored */
	bool forgets; /* remembered answers still have compacted values; any compaction goes on with them */
	struct kv_quota_facts quotas; /* of TABLE_SETTINGS */
	uint64_t wall_ms; /* the leader's time of day at the last write, or 0; not part of the hash */
};

/* The hash by which nodes compare their states: that of the records, and the revision. */
struct kv_hash kv_state_hash(const struct kv_meta *m);

struct kv;
/* Opens the state in a table. Borrows the table, which must outlive it. The caller checks, by kv_meta(), that this
 * program knows the state's feature level. ERR_DAMAGED, ERR_VERSION, ERR_IO. */
enum err kv_open(struct kv **out, struct table *t);
/* No scan of it may be under way (asserted). */
void kv_close(struct kv *kv);
/* As of the last kv_write_changes(); valid until the next. */
const struct kv_meta *kv_meta(const struct kv *kv);
/* The recent past of the keys (window.h), borrowed. It keeps nothing until the caller gives it memory. */
struct window *kv_window(struct kv *kv);
/* The records in memory (overlay.h), likewise. */
struct overlay *kv_overlay(struct kv *kv);
/* The rows that large entries have deleted, and that the table still has (removals.h). Borrowed. */
struct removals *kv_removals(struct kv *kv);
/* The values that lie in files (values.h). Borrowed. */
struct values *kv_values(struct kv *kv);
/* Who may do what (principals.h), as of the last kv_write_changes(). Borrowed. */
const struct principals *kv_principals(const struct kv *kv);
/* Is the state of a feature level that has value files, and has it none although it could? A rebuild gives it some. */
bool kv_lacks_value_files(const struct kv *kv);
/* About how much the table has had to log since kv_open(). Values in value files do not count. */
uint64_t kv_row_bytes(const struct kv *kv);
/* By how many bytes the table of tokens has grown since kv_open(). */
int64_t kv_token_growth(const struct kv *kv);
/* About how much of the disk the table takes, without its value files. */
uint64_t kv_table_bytes(const struct kv *kv);
/* The revision up to which value files have been dropped. The window must not begin before it. */
uint64_t kv_values_floor(const struct kv *kv);
/* The oldest revision that this node can read. */
uint64_t kv_floor(const struct kv *kv);
/* Lets the window keep this revision and the later ones when they are compacted, in place of those of an earlier call; 0: none.
 * Only a list that has begun before may read them (kv_slice). The window's own limits still apply, and so does a purge. */
void kv_spare(struct kv *kv, uint64_t revision);

/* Applies one command (kv_command, encoded) as of index and log time. The state does not change yet: `changes`, which
 * is cleared first, lists the changes to make, and an encoded kv_result is appended to `result`. A malformed command,
 * or one with a step that the state's feature level does not have, results in BAD_REQUEST and no changes, on every node
 * alike. The error returned is the table's.
 *
 * All guards see the state before the command. (Below FEATURE_LEVEL_REVISIONS, nested guards see the steps before them.)
 * If a guard fails and its txn has no other steps, the result of that txn is CONDITION; the steps around a nested txn
 * still count. If a limit, a quota or the command's allowance is exceeded, no key changes. If a step fails with a kv_verdict, the others still run, but
 * nothing changes; the result is CONFLICT, with the results of all steps.
 *
 * A token is remembered with the results OK, CONDITION and FENCE. Any other error is a refusal.
 * It applied nothing and is not remembered, so a repeated request is evaluated again. Each
 * command removes a few expired tokens, through the changes. Expired tokens that still exist count as absent. */
enum err kv_apply_command(struct kv *kv, uint64_t index, uint64_t time_ms, struct bytes command,
    struct kv_changes *changes, struct buf *result);
/* Sets the members of the cluster as of an entry, in one record of TABLE_MEMBERS. The entry's feature level applies to
 * all later entries; it never falls. */
enum err kv_apply_members(
    struct kv *kv, uint64_t index, struct bytes members, unsigned level, struct kv_changes *changes);
/* Adds a new epoch of logins to those changes, for an entry that removes a member, if the level and the settings call for it. */
enum err kv_retire_logins(struct kv *kv, struct kv_changes *changes);
/* Adds strict rights and these settings to those changes, for the first entry of a cluster, as far as its level has them. */
enum err kv_found_strict(struct kv *kv, unsigned level, uint64_t settings, struct kv_changes *changes);
/* How a cluster begins with access control (first_admins.h). */
struct kv_first_admins {
	struct bytes names; /* [access] first_admin */
	uint64_t settings; /* enum cluster_setting: those that go on with it, besides strict rights */
	unsigned level; /* of the new cluster */
	/* NULL, or it gets two wire bytes for each name that is no admin's yet: that, and the principal made for it. Empty: it is left out. */
	struct buf *report;
};
/* Adds the rows of first_admins.h to those changes. */
enum err kv_add_first_admins(
    struct kv *kv, const struct kv_first_admins *first, uint64_t index, struct kv_changes *changes);
/* Appends the last members that were written, and sets the index of their entry. ERR_NOT_FOUND: there are none. */
enum err kv_members(struct kv *kv, uint64_t *index, struct buf *members);

/* Puts the changes into the table and the hash, and counts the entry as applied; `time_ms` is its log time. Call it for
 * every entry in order, also for one without changes: an index that does not follow is a bug (asserted). */
enum err kv_write_changes(
    struct kv *kv, uint64_t term, uint64_t index, uint64_t time_ms, struct kv_changes *changes);
/* Writes kv_meta and commits: everything written since the last commit is one atomic unit. */
enum err kv_commit(struct kv *kv);

/* Did the state come by an image, with nothing applied since? */
bool kv_is_image(const struct kv *kv);
/* Did the state come by an image, without a kv_confirm() since? */
bool kv_is_copy(const struct kv *kv);
/* Was that so when it was opened? */
bool kv_was_copy(const struct kv *kv);
/* Notes that a majority of the voters has the same state, so that it no longer matters that it came by an image.
 * Durable when it returns. */
enum err kv_confirm(struct kv *kv);
/* Marks the state as not to be trusted, and says why. Commits everything written so far. Durable when it returns. The
 * mark disappears when an image replaces the state. */
enum err kv_quarantine(struct kv *kv, struct bytes why);
/* Says why the state must not be trusted; NULL if it may be. Borrowed. */
const char *kv_quarantined(const struct kv *kv);
/* Notes that no majority of the voters had one state at this index; 0 removes the mark. If that is news, it commits everything written
 * so far, and is durable when it returns. The mark is in no hash and no image. */
enum err kv_dispute(struct kv *kv, uint64_t index);
uint64_t kv_disputed(const struct kv *kv);
/* Moves the state ahead to another position of the log, as if the entries between had changed nothing but the members
 * and the feature level. The revision becomes that index, and the window begins there. All locks are released,
 * leases have their whole time again, and a dispute is over. Commits. */
enum err kv_move(struct kv *kv, uint64_t term, uint64_t index, struct bytes members, unsigned level);
/* The same, but the revision and the window stay. */
enum err kv_move_log(struct kv *kv, uint64_t term, uint64_t index, struct bytes members, unsigned level);
/* Call it after either. Writes the rows of first_admins.h, so that the new cluster begins with them. `report` is as in
 * struct kv_first_admins. Commits. */
enum err kv_protect_move(struct kv *kv, struct bytes first_admins, struct buf *report);
/* Call it after kv_move(). Gives the new revision a time of day, so that times before the first write find it. Commits. */
enum err kv_date_move(struct kv *kv, uint64_t wall_ms);

/* Runs the reading steps of `txn` (encoded) on the written state, and appends an encoded kv_result. A page of a RANGE ends
 * at its limit or at one of KV_PAGE_*. The error returned is the table's; a refusal is in the result. VERSION: the state's
 * feature level is too low. COMPACTED, FUTURE: a step's revision is below this node's floor, or above its revision. */
enum err kv_read(struct kv *kv, struct kv_caller caller, struct bytes txn, struct buf *result);
/* Returns how many values were not cached for reads and watches, since the last call. */
uint64_t kv_take_misses(struct kv *kv);

/* What entries have done, counted as etcd's metrics do. Refused ones do not count. */
struct kv_tally {
	uint64_t puts, put_bytes; /* of their keys and values */
	uint64_t
	    deletes; /* steps, whatever they have found; and keys that have ended with their lease or their time */
	uint64_t leases_granted, leases_ended, leases_expired;
};
/* Returns that since the last call. */
struct kv_tally kv_take_tally(struct kv *kv);

#endif
