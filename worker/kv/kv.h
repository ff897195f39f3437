#ifndef WORKER_KV_KV_H
#define WORKER_KV_KV_H

#include "common/err.h"
#include "worker/kv/feature.h"
#include "worker/kv/table.h"

/*
 * The state machine, which applies operations to tables. It is pure: no clock, no option, no locale, no randomness. The
 * same entries in the same order give the same tables, results and hash on every node (C12). An entry's position and
 * time are plain numbers here, not Raft's types.
 */

/* Numbers are in the log: never reused. */
enum kv_guard_kind {
	GUARD_MODIFY = 1, /* the key has this modify revision */
	GUARD_ABSENT = 2,
	GUARD_EXISTS = 3,
	/* Every key in the scope satisfies "target relation operand". An empty range counts as one absent key. The numbers
	 * of an absent key are 0, so "version > 0" asks whether it exists. Every comparison of its value is false. */
	GUARD_COMPARE = 4,
	GUARD_LOCK = 5, /* the token `number` holds the lock `key` */
	/* The same, but if it fails, the result is FENCE and no branch runs. Only in the outermost txn. Fences are evaluated
	 * first wherever they stand, and do not count in `failed_guard`. */
	GUARD_FENCE = 6,
};
enum kv_target {
	TARGET_CREATE = 1,
	TARGET_MODIFY = 2,
	TARGET_VERSION = 3,
	TARGET_LEASE = 4,
	TARGET_VALUE = 5
};
enum kv_relation {
	RELATION_EQUAL = 1,
	RELATION_UNEQUAL = 2,
	RELATION_LESS = 3,
	RELATION_GREATER = 4,
	/* Only for TARGET_MODIFY of one key. The operand is a set: `value` has one u64 or more. */
	RELATION_IN = 5,
	RELATION_NOT_IN = 6,
};
enum kv_scope {
	SCOPE_KEY = 0,
	SCOPE_PREFIX = 1,
	SCOPE_INTERVAL = 2, /* [key, to); with an empty `to`, all keys from `key` on */
};
enum kv_step_kind {
#define STEP_KIND(NAME, number, access, subject, reach, clock) STEP_##NAME = (number),
#include "worker/kv/steps.def"
};
enum kv_realm { REALM_KEYS = 0, REALM_LOCKS = 1 };
enum kv_right { RIGHT_READ = 1 << 0, RIGHT_WRITE = 1 << 1 };
enum kv_command_flag {
	KV_GENERATION = 1 << 0,
	KV_ROOM = 1 << 1,
	KV_WALL_TIME = 1 << 2,
	KV_ALLOWANCE = 1 << 3
};
enum kv_option {
	KV_SEQUENTIAL =
	    1 << 0, /* PUT: append the revision to the key, as KV_SEQUENCE_DIGITS decimal digits */
	KV_DETACH = 1 << 1, /* GRANT: the keys outlive the lease */
	KV_UNCLEAN = 1 << 2, /* REVOKE: its locks stay free for their delays */
	KV_ABANDON = 1 << 3, /* WITHDRAW: also release the lock, if it was granted to a lease of its own */
	KV_NEW_TOKEN = 1 << 4, /* PUT_PRINCIPAL: an existing principal gets the digest, too */
	KV_TOKEN_ONLY = 1 << 5, /* PUT_PRINCIPAL: it must exist, and gets only the digest */
	/* PUT: the key must exist, or the result is NO_KEY. */
	KV_KEEP_VALUE = 1 << 6, /* it keeps its value, content type and flags */
	KV_KEEP_LEASE = 1 << 7, /* it keeps its lease, or the end of its time to live */
	/* SET, CHECK: the key must have the modify revision `number`. For SET, 0 means that it must be absent. */
	KV_IF_MODIFY = 1 << 8,
	KV_IF_ABSENT = 1 << 9, /* CHECK */
	KV_IF_HOLDER = 1 << 10, /* CHECK: the key must have the lease `number`; 0: none */
	KV_ACQUIRE = 1 << 11, /* SET: the session `lease` takes the key, unless another lease has it */
	KV_RELEASE = 1 << 12, /* SET: `lease` must have the key, and lets it go */
	KV_SESSION = 1 << 13, /* RENEW, REVOKE: a lease that is no session counts as absent */
};
/* The outcome of a step that has a condition. In results: never reused. */
enum kv_verdict {
	VERDICT_PASSED = 0,
	VERDICT_ABSENT = 1,
	VERDICT_EXISTS = 2,
	VERDICT_STALE = 3, /* the key has another modify revision */
	VERDICT_HELD = 4, /* by another lease */
	VERDICT_NOT_HOLDER = 5,
	VERDICT_NO_SESSION = 6,
	VERDICT_DELAYED = 7, /* the lock delay of its last holder has not passed */
};
enum kv_order { ORDER_KEY = 0, ORDER_VERSION = 1, ORDER_CREATE = 2, ORDER_MODIFY = 3, ORDER_VALUE = 4 };
enum kv_watch_flag {
	WATCH_PUTS = 1 << 0,
	WATCH_DELETES = 1 << 1,
	WATCH_PREVIOUS = 1 << 2, /* with the replaced records */
	WATCH_RESUMED =
	    1 << 3, /* the stream began under an earlier consensus worker, and `revision` is not 0 */
	/* The keys are names of locks. A grant or a new value is a put whose `create` is the token. A release is a deletion. */
	WATCH_LOCKS = 1 << 4,
	WATCH_AT_COMPACTION = 1 << 5, /* it may get the events of the very revision of the last compaction */
};
enum kv_step_flag {
	KV_KEYS_ONLY = 1 << 0, /* RANGE, SELECT: leave values out */
	KV_PREVIOUS = 1 << 1, /* PUT, DELETE, DELETE_RANGE: return the records that were replaced */
	KV_REVERSE = 1 << 2, /* RANGE: the highest key first */
	KV_INTERVAL = 1 << 3, /* DELETE_RANGE, RANGE, COUNT, SELECT: SCOPE_INTERVAL, not SCOPE_PREFIX */
	KV_REVISION =
	    1 << 4, /* GET, RANGE, COUNT, SELECT of a read: as of `revision`. COMPACT always has it */
	KV_EXTENDED = 1 << 5, /* the step has the fields from `options` to `delay_ms` */
	KV_FLAGS = 1 << 6, /* PUT, SET: the step has `key_flags` */
};

/* The limit to which a TOO_LARGE result refers. In messages between nodes: never reused. */
enum kv_bound {
	BOUND_UNSAID = 0, /* from an earlier version */
	BOUND_RESULT = 1, /* KV_RESULT_BYTES_MAX */
	BOUND_VISITS = 2, /* KV_TXN_VISITS_MAX, or KV_TXN_RECOUNTS_MAX */
	BOUND_DELETE_KEYS = 3, /* kv_limits.delete_keys */
	BOUND_DELETE_BYTES = 4, /* KV_SMALL_DELETE_BYTES_MAX */
	BOUND_VISIT_BYTES = 5, /* KV_TXN_VISIT_BYTES_MAX */
	BOUND_TOKEN_RESULT = 6, /* kv_limits.token_result_bytes */
	BOUND_UNDOS = 7, /* KV_TXN_UNDOS_MAX */
	BOUND_LEASES = 8, /* KV_LEASES_MAX */
	BOUND_WAITERS = 9, /* KV_WAITERS_MAX */
	BOUND_PRINCIPALS = 10, /* KV_PRINCIPALS_MAX */
	BOUND_DELETE_KEY_BYTES = 11, /* KV_DELETE_BYTES_MAX */
	BOUND_DELETE_ROOM = 12, /* kv_command.room */
	BOUND_KEPT_BYTES = 13, /* KV_TXN_KEPT_BYTES_MAX */
};

#define WIRE_TABLE "worker/kv/kv.def"
#define WIRE_PREFIX kv
#include "common/wire_declare.h"

/* The next two messages are like those of kv.def. Their codecs are written by hand, because a field came later. */

/* steps.def describes the results of the later kinds. */
struct kv_step_result {
	uint8_t kind; /* of the step */
	/* PUT: 1 if the key is new. DELETE, DELETE_RANGE: keys deleted. GET, RANGE: records. COUNT: keys. COMPACT: the highest
	 * revision up to which anybody has compacted. */
	uint64_t count;
	/* RANGE: the next page begins after the last key in `records`. DELETE_RANGE with a limit: there are keys after the last
	 * one deleted. */
	uint8_t more;
	/* GET, RANGE, KV_PREVIOUS: records. TXN: an encoded result. A page of the past may end at a key that did not exist then.
	 * That key follows the `count` records, in a record of version 0. */
	struct bytes records;
	bool partial; /* RANGE, COUNT: the caller may read only a part of the range */
	bool compacted; /* of a replayed answer: a compaction has taken the values out of `records` */
};
void kv_step_result_put(struct buf *b, const struct kv_step_result *m);
bool kv_step_result_get(struct reader *r, struct kv_step_result *m);

/* A key, as a read returns it. */
struct kv_record {
	struct bytes key;
	uint64_t create, modify, version;
	struct bytes content_type, value;
	uint64_t lease; /* 0: none */
	uint64_t flags; /* the client's */
	uint64_t lock_index; /* how often a session has taken it since the last plain write */
};
void kv_record_put(struct buf *b, const struct kv_record *m);
bool kv_record_get(struct reader *r, struct kv_record *m);

/* A folder is listed as a record that has only a key, and this as `create`. */
#define KV_FOLDER_CREATE 1
static inline bool kv_record_is_folder(const struct kv_record *m)
{
	return m->version == 0 && m->create == KV_FOLDER_CREATE;
}

/* Limits that apply enforces, as of FEATURE_LEVEL_MOST. Apply itself takes them from kv_limits(), because a limit may
 * change with a feature level, never with the program's version. */
#define KV_KEY_BYTES_MAX 4096
#define KV_VALUE_BYTES_MAX (1536 * 1024)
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
/* Other sizes follow from this one: an operation must fit into a frame between nodes (worker/replica/start.c) and into
 * a message between processes (worker/consensus/http_workers.c). Earlier versions accepted larger operations, so a log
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

/* These are the same at all levels that have leases. To change one, move it to kv_limits() first. */
#define KV_TABLE_KEY_BYTES_MAX (KV_KEY_BYTES_MAX + 32) /* a key or a name, and some numbers */
#define KV_SEQUENCE_DIGITS 20
#define KV_TTL_MS_LEAST 1000
#define KV_TTL_MS_MAX (UINT64_C(366) * 24 * 60 * 60 * 1000)
#define KV_LEASE_ID_MAX ((uint64_t)INT64_MAX)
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

/* A name has letters, digits and ". _ - @", and begins with a letter or a digit. */
bool kv_name_is_valid(struct bytes name);

/* Who makes a request. Zeroed memory is the anonymous caller. */
struct kv_caller {
	uint64_t principal, generation;
};
#define PRINCIPAL_NODE UINT64_MAX /* a member itself, which may do everything */
#define CALLER_NODE ((struct kv_caller){ PRINCIPAL_NODE, 0 })

/* What a client has shown: one of these as a byte, and its data. Empty: nothing. Sent between nodes: never reused. */
enum credential_kind {
	CREDENTIAL_TOKEN = 1, /* the SHA-256 of the token */
	CREDENTIAL_CERTIFICATE =
	    2, /* the names of a verified certificate, each as wire bytes; the first known one counts */
	CREDENTIAL_NODE = 3, /* no data; never from a client */
};
#define CREDENTIAL_OF_NODE bytes_of("\3", 1)
#define CREDENTIAL_BYTES_MAX 4096

/* One change of one record; empty bytes stand for "no record". The old one may be a stub (record.h). Borrowed from the list of
 * changes. */
struct kv_change {
	enum kv_table table;
	struct bytes key, old_record, new_record;
	bool superseded; /* the entry changes this key again */
};

/* The changes of one entry, in order. The tables, the state hash, the window and a running image scan are updated from
 * this list alone. */
struct kv_changes;
struct kv_changes *kv_changes_new(void);
void kv_changes_free(struct kv_changes *c);
void kv_changes_clear(struct kv_changes *c);
size_t kv_changes_count(const struct kv_changes *c);
struct kv_change kv_changes_at(const struct kv_changes *c, size_t i);

/* A 128-bit sum of the hashes of (table, key, record), for all tables but TABLE_META. Equal states have equal sums, in
 * whatever order their records were written. */
struct kv_hash {
	uint64_t high, low;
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
	uint64_t sessions_index; /* of the last entry that opened or ended a session; in TABLE_LEASES */
	bool forgets; /* remembered answers still have compacted values; any compaction goes on with them */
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
/* Who may do what (principals.h), as of the last kv_write_changes(). Borrowed. */
const struct principals *kv_principals(const struct kv *kv);
/* Is the state of a feature level that has value files, and has it none although it could? A rebuild gives it some. */
bool kv_lacks_value_files(const struct kv *kv);
/* About how much the table has had to log since kv_open(). Values in value files do not count. */
uint64_t kv_row_bytes(const struct kv *kv);
/* About how much of the disk the table takes, without its value files. */
uint64_t kv_table_bytes(const struct kv *kv);
/* The revision up to which value files have been dropped. The window must not begin before it. */
uint64_t kv_values_floor(const struct kv *kv);
/* The oldest revision that this node can read. */
uint64_t kv_floor(const struct kv *kv);

/* Checks an operation before it is proposed: its size, and the rules that apply follows. `writes` tells whether it may
 * have writing steps. Errors: ERR_BAD_REQUEST, also for a step or field that the feature level does not have;
 * ERR_TOO_LARGE; ERR_KEY_TOO_LONG. */
enum err kv_txn_check(struct bytes txn, bool writes, unsigned level);
/* If kv_txn_check() returns ERR_TOO_LARGE or ERR_KEY_TOO_LONG, appends which limit was exceeded and by how much.
 * Otherwise appends nothing. */
void kv_txn_excess(struct bytes txn, bool writes, unsigned level, struct buf *why);
/* Returns the lowest feature level from `level` to `most` at which the check passes. If there is none, returns `most`
 * if the operation exceeds a limit there, else `level`. */
unsigned kv_txn_level(struct bytes txn, bool writes, unsigned level, unsigned most);

/* Has this checked operation a timed step? */
bool kv_txn_is_timed(struct bytes txn);

/* Applies one command (kv_command, encoded) as of index and log time. The state does not change yet: `changes`, which
 * is cleared first, lists the changes to make, and an encoded kv_result is appended to `result`. A malformed command,
 * or one with a step that the state's feature level does not have, results in BAD_REQUEST and no changes, on every node
 * alike. The error returned is the table's.
 *
 * All guards see the state before the command. (Below FEATURE_LEVEL_REVISIONS, nested guards see the steps before them.)
 * If a guard fails and its txn has no other steps, the result of that txn is CONDITION; the steps around a nested txn
 * still count. If a limit or the command's allowance is exceeded, nothing changes. If a step fails with a kv_verdict, the others still run, but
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
/* Appends the last members that were written, and sets the index of their entry. ERR_NOT_FOUND: there are none. */
enum err kv_members(struct kv *kv, uint64_t *index, struct buf *members);

/* Puts the changes into the table and the hash, and counts the entry as applied; `time_ms` is its log time. Call it for
 * every entry in order, also for one without changes: an index that does not follow is a bug (asserted). */
enum err kv_write_changes(
    struct kv *kv, uint64_t term, uint64_t index, uint64_t time_ms, const struct kv_changes *changes);
/* Writes kv_meta and commits: everything written since the last commit is one atomic unit. */
enum err kv_commit(struct kv *kv);

/* Did the state come by an image, with nothing applied since? */
bool kv_is_image(const struct kv *kv);
/* Did the state come by an image, without a kv_confirm() since? */
bool kv_is_copy(const struct kv *kv);
/* Notes that a majority of the voters has the same state, so that it no longer matters that it came by an image.
 * Durable when it returns. */
enum err kv_confirm(struct kv *kv);
/* Marks the state as not to be trusted, and says why. Commits everything written so far. Durable when it returns. The
 * mark disappears when an image replaces the state. */
enum err kv_quarantine(struct kv *kv, struct bytes why);
/* Says why the state must not be trusted; NULL if it may be. Borrowed. */
const char *kv_quarantined(const struct kv *kv);
/* Moves the state ahead to another position of the log, as if the entries between had changed nothing but the members
 * and the feature level. The revision becomes that index, and the window begins there. All locks are released,
 * and leases have their whole time again. Commits. */
enum err kv_move(struct kv *kv, uint64_t term, uint64_t index, struct bytes members, unsigned level);
/* Call it after kv_move(). Gives the new revision a time of day, so that times before the first write find it. Commits. */
enum err kv_date_move(struct kv *kv, uint64_t wall_ms);

/* Runs the reading steps of `txn` (encoded) on the written state, and appends an encoded kv_result. A page of a RANGE ends
 * at its limit or at one of KV_PAGE_*. The error returned is the table's; a refusal is in the result. VERSION: the state's
 * feature level is too low. COMPACTED, FUTURE: a step's revision is below this node's floor, or above its revision. */
enum err kv_read(struct kv *kv, struct kv_caller caller, struct bytes txn, struct buf *result);
/* Like kv_read(), but does not wait for values that are not cached. ERR_BUSY: nothing is appended, and the device has begun to
 * read all of them. */
enum err kv_read_cached(struct kv *kv, struct kv_caller caller, struct bytes txn, struct buf *result);
/* Returns how many values were not cached for reads and watches, since the last call. */
uint64_t kv_take_misses(struct kv *kv);
/* Call it right after an ERR_BUSY of kv_read_cached(). Returns a way to wait for those values (value_files.h), which the caller frees. */
struct value_fetch *kv_plan_fetch(struct kv *kv);

/* Builders for code that turns a request into an operation. Each appends one encoded step or guard. */
void kv_put_step(struct buf *steps, struct bytes key, struct bytes value, struct bytes content_type);
void kv_delete_step(struct buf *steps, struct bytes key);
void kv_get_step(struct buf *steps, struct bytes key);
void kv_guard(struct buf *guards, enum kv_guard_kind kind, struct bytes key, uint64_t modify);
/* Gives a PUT or a SET the flags of its key. With 0 the step stays as lower feature levels know it. */
void kv_step_set_flags(struct kv_step *s, uint64_t key_flags);

/* Has the selection any bound of revisions? */
bool kv_selection_filters(const struct kv_selection *s);
/* Is a record with these revisions within them? */
bool kv_selection_admits(const struct kv_selection *s, uint64_t create, uint64_t modify);

struct kv_ranked {
	struct bytes record; /* encoded */
	uint64_t number; /* these two give its place */
	struct bytes value;
};
/* Sorts encoded records by a selection's order, which is not ORDER_KEY. Equal ones keep their order. The caller frees the
 * array, which borrows from `records`. */
struct kv_ranked *kv_selection_sort(const struct kv_selection *s, struct bytes records, size_t *count);

/* An event, decoded. */
struct watch_event {
	struct kv_record record, previous; /* version 0: a deletion; no previous record */
	uint32_t number;
	bool last; /* of the events of its revision, which is record.modify */
};
/* Takes the first event off piece->events, and borrows its bytes. False: there is none, or it is malformed. */
bool kv_events_next(struct kv_events *piece, struct watch_event *out);

#endif
