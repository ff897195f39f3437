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
};
enum kv_target {
	TARGET_CREATE = 1,
	TARGET_MODIFY = 2,
	TARGET_VERSION = 3,
	TARGET_LEASE = 4,
	TARGET_VALUE = 5
};
enum kv_relation { RELATION_EQUAL = 1, RELATION_UNEQUAL = 2, RELATION_LESS = 3, RELATION_GREATER = 4 };
enum kv_scope {
	SCOPE_KEY = 0,
	SCOPE_PREFIX = 1,
	SCOPE_INTERVAL = 2, /* [key, to); with an empty `to`, all keys from `key` on */
};
enum kv_step_kind {
	STEP_PUT = 1,
	STEP_DELETE = 2,
	STEP_DELETE_RANGE = 3,
	STEP_GET = 4,
	STEP_RANGE = 5,
	STEP_TXN = 6, /* nested; its own guards */
	STEP_COUNT = 7, /* the keys of a range */
	STEP_COMPACT = 8, /* no node answers reads below `revision` any more */
	/* Only in a read. `value` is a kv_watch; the result's `records` is a kv_events of about `limit` bytes. With a limit of 0
	 * it has no events, and only shows that the position is still in the window. */
	STEP_EVENTS = 9,
};
enum kv_watch_flag {
	WATCH_PUTS = 1 << 0,
	WATCH_DELETES = 1 << 1,
	WATCH_PREVIOUS = 1 << 2, /* with the replaced records */
	WATCH_RESUMED =
	    1 << 3, /* the stream began under an earlier consensus worker, and `revision` is not 0 */
};
enum kv_step_flag {
	KV_KEYS_ONLY = 1 << 0, /* RANGE: leave values out */
	KV_PREVIOUS = 1 << 1, /* PUT, DELETE, DELETE_RANGE: return the records that were replaced */
	KV_REVERSE = 1 << 2, /* RANGE: the highest key first */
	KV_INTERVAL = 1 << 3, /* DELETE_RANGE, RANGE, COUNT: SCOPE_INTERVAL instead of SCOPE_PREFIX */
	KV_REVISION = 1 << 4, /* GET, RANGE, COUNT of a read: as of `revision`. COMPACT always has it */
};

/* The limit to which a TOO_LARGE result refers. In messages between nodes: never reused. */
enum kv_bound {
	BOUND_UNSAID = 0, /* from an earlier version */
	BOUND_RESULT = 1, /* KV_RESULT_BYTES_MAX */
	BOUND_VISITS = 2, /* KV_TXN_VISITS_MAX */
	BOUND_DELETE_KEYS = 3, /* KV_DELETE_KEYS_MAX */
	BOUND_DELETE_BYTES = 4, /* KV_DELETE_BYTES_MAX */
	BOUND_VISIT_BYTES = 5, /* KV_TXN_VISIT_BYTES_MAX */
	BOUND_TOKEN_RESULT = 6, /* KV_TOKEN_RESULT_BYTES_MAX */
	BOUND_UNDOS = 7, /* KV_TXN_UNDOS_MAX */
};

#define WIRE_TABLE "worker/kv/kv.def"
#define WIRE_PREFIX kv
#include "common/wire_declare.h"

/* Limits that apply enforces, as of FEATURE_LEVEL_MOST. Apply itself takes them from kv_limits(), because a limit may
 * change with a feature level, never with the program's version. */
#define KV_KEY_BYTES_MAX 4096
#define KV_VALUE_BYTES_MAX (1536 * 1024)
#define KV_DELETE_KEYS_MAX 10000
#define KV_DELETE_BYTES_MAX (16 * 1024 * 1024)
#define KV_PAGE_KEYS_MAX 1000
#define KV_PAGE_BYTES_MAX (2 * 1024 * 1024)
#define KV_PAGE_VISIT_BYTES_MAX (64 * 1024 * 1024)
#define KV_PAGE_SKIPS_MAX 10000 /* keys that a page of the past leaves out, because they did not exist then */
/* Other sizes follow from this one: an operation must fit into a frame between nodes (worker/replica/start.c) and into
 * a message between processes (worker/consensus/http_workers.c). Earlier versions accepted larger operations, so a log
 * may hold them, and apply does not enforce this limit. */
#define KV_TXN_BYTES_MAX (7 * 1024 * 1024)
#define KV_TXN_STEPS_MAX 10000 /* and the same number of guards, nested ones included */
#define KV_TXN_DEPTH_MAX 4
#define KV_TXN_VISITS_MAX 100000 /* records that it looks at in ranges */
#define KV_TXN_VISIT_BYTES_MAX (256 * 1024 * 1024)
/* The changes that the steps of one read may undo together, in addition to two passes over the whole window. */
#define KV_TXN_UNDOS_MAX 4000000
#define KV_CONTENT_TYPE_BYTES_MAX 1024
#define KV_RESULT_BYTES_MAX (4 * 1024 * 1024)
#define KV_TOKEN_BYTES_MAX 256
#define KV_TOKEN_RESULT_BYTES_MAX (64 * 1024)
#define KV_WATCH_RANGES_MAX 100
#define KV_TOKENS_MAX 1000000
#define KV_TOKEN_LIFE_MS (10 * 60 * 1000)

/* One change of one record; empty bytes stand for "no record". Borrowed from the list of changes. */
struct kv_change {
	enum kv_table table;
	struct bytes key, old_record, new_record;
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
	uint64_t revision; /* of the last change of a key; at least 1 */
	uint64_t compacted; /* no node reads below this revision; stored in TABLE_SETTINGS */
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

/* Applies one command (kv_command, encoded) as of index and log time. The state does not change yet: `changes`, which
 * is cleared first, lists the changes to make, and an encoded kv_result is appended to `result`. A malformed command,
 * or one with a step that the state's feature level does not have, results in BAD_REQUEST and no changes, on every node
 * alike. The error returned is the table's.
 *
 * All guards see the state before the command. (Below FEATURE_LEVEL_REVISIONS, nested guards see the steps before them.)
 * If a guard fails and its txn has no other steps, the result of that txn is CONDITION; the steps around a nested txn
 * still count. If a limit is exceeded anywhere, nothing changes.
 *
 * A token is remembered with the results OK and CONDITION. A refusal (BAD_REQUEST, KEY_TOO_LONG, TOO_LARGE, FUTURE,
 * TOKEN_REUSED, TOKENS_FULL) applied nothing and is not remembered, so a repeated request is evaluated again. Each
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
 * and the feature level. The revision moves as far as the index, and the window begins there. Commits. */
enum err kv_move(struct kv *kv, uint64_t term, uint64_t index, struct bytes members, unsigned level);

/* Runs the reading steps of `txn` (encoded) on the written state, and appends an encoded kv_result. A page of a RANGE ends
 * at its limit or at one of KV_PAGE_*. The error returned is the table's; a refusal is in the result. VERSION: the state's
 * feature level is too low. COMPACTED, FUTURE: a step's revision is below this node's floor, or above its revision. */
enum err kv_read(struct kv *kv, struct bytes txn, struct buf *result);

/* Builders for code that turns a request into an operation. Each appends one encoded step or guard. */
void kv_put_step(struct buf *steps, struct bytes key, struct bytes value, struct bytes content_type);
void kv_delete_step(struct buf *steps, struct bytes key);
void kv_get_step(struct buf *steps, struct bytes key);
void kv_guard(struct buf *guards, enum kv_guard_kind kind, struct bytes key, uint64_t modify);

/* An event, decoded. */
struct watch_event {
	struct kv_record record, previous; /* version 0: a deletion; no previous record */
	uint32_t number;
	bool last; /* of the events of its revision, which is record.modify */
};
/* Takes the first event off piece->events, and borrows its bytes. False: there is none, or it is malformed. */
bool kv_events_next(struct kv_events *piece, struct watch_event *out);

#endif
