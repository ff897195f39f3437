#ifndef WORKER_KV_FORMAT_FORMAT_H
#define WORKER_KV_FORMAT_FORMAT_H

#include "common/err.h"
#include "worker/kv/format/byline.h"
#include "worker/kv/format/feature.h"
#include "worker/kv/format/limits.h"
#include "worker/kv/format/principal.h"

/* Operations and their results, as the log and the messages have them. The APIs know only this, and not the state machine (kv.h). */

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
	TARGET_VALUE = 5,
	TARGET_SIGNED_LEASE = 6 /* like TARGET_LEASE, but the operand may be negative */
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
#define STEP_KIND(NAME, number, access, subject, reach, clock, function) STEP_##NAME = (number),
#include "worker/kv/format/steps.def"
};
enum kv_command_flag : uint8_t {
	KV_GENERATION = 1 << 0,
	KV_ROOM = 1 << 1,
	KV_WALL_TIME = 1 << 2,
	KV_ALLOWANCE = 1 << 3,
	KV_PERSON = 1 << 4
};
enum kv_option {
	KV_SEQUENTIAL =
	    1 << 0, /* PUT: append the revision to the key, as KV_SEQUENCE_DIGITS decimal digits */
	KV_DETACH = 1 << 1, /* GRANT: the keys outlive the lease */
	KV_UNCLEAN = 1 << 2, /* REVOKE: its locks stay free for their delays */
	KV_ABANDON = 1 << 3, /* WITHDRAW: also release the lock, if it was granted to a lease of its own */
	KV_NEW_TOKEN = 1 << 4, /* PUT_PRINCIPAL: an existing principal gets the digest, too */
	KV_TOKEN_ONLY = 1 << 5, /* PUT_PRINCIPAL: it must exist, and gets only the digest, or none */
	/* PUT: the key must exist, or the result is NO_KEY. */
	KV_KEEP_VALUE = 1 << 6, /* it keeps its value, content type and flags */
	KV_KEEP_LEASE = 1 << 7, /* it keeps its lease, or the end of its time to live */
	/* SET, CHECK: the key must have the modify revision `number`. For SET, 0 means that it must be absent. */
	KV_IF_MODIFY = 1 << 8,
	KV_IF_ABSENT = 1 << 9, /* CHECK, PUT_ROLE */
	KV_IF_HOLDER = 1 << 10, /* CHECK: the key must have the lease `number`; 0: none */
	KV_ACQUIRE = 1 << 11, /* SET: the session `lease` takes the key, unless another lease has it */
	KV_RELEASE = 1 << 12, /* SET: `lease` must have the key, and lets it go */
	KV_SESSION = 1 << 13, /* RENEW, REVOKE: a lease that is no session counts as absent */
	/* RENEW, GET_LEASE: the caller needs no grant for a public lease (lease/leases.h). It is told the keys of no lease. */
	KV_IF_PUBLIC = 1 << 14,
	KV_KEEP_TOKEN = 1 << 15, /* PUT_PRINCIPAL, with KV_TOKEN_ONLY: it gets only the expiry */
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
enum kv_watch_flag : uint8_t {
	WATCH_PUTS = 1 << 0,
	WATCH_DELETES = 1 << 1,
	WATCH_PREVIOUS = 1 << 2, /* with the replaced records */
	WATCH_RESUMED =
	    1 << 3, /* the stream began under an earlier consensus worker, and `revision` is not 0 */
	/* The keys are names of locks. A grant or a new value is a put whose `create` is the token. A release is a deletion. */
	WATCH_LOCKS = 1 << 4,
	WATCH_AT_COMPACTION = 1 << 5, /* it may get the events of the very revision of the last compaction */
	/* The next two are for REQUEST_WATCH, and are never sent to another node. */
	WATCH_KEYS_ONLY = 1 << 6, /* events may lack their values */
	/* It watches only the part of its one range that the caller may read, and ends when that part changes. */
	WATCH_READABLE = 1 << 7,
};
enum kv_listed_flag : uint8_t {
	LISTED_EXISTED = 1 << 0 /* the key, before the change */,
	LISTED_BYLINE = 1 << 1
};
/* Whose rights an ADD_RIGHTS or a REMOVE_RIGHTS changes. */
enum kv_holder { HOLDER_PRINCIPAL = 0, HOLDER_ROLE = 1 };
enum kv_step_flag : uint8_t {
	KV_KEYS_ONLY = 1 << 0, /* RANGE, SELECT: leave values out */
	KV_PREVIOUS = 1 << 1, /* PUT, DELETE, DELETE_RANGE: return the records that were replaced */
	KV_REVERSE = 1 << 2, /* RANGE: the highest key first */
	KV_INTERVAL = 1 << 3, /* DELETE_RANGE, RANGE, COUNT, SELECT: SCOPE_INTERVAL, not SCOPE_PREFIX */
	KV_REVISION =
	    1 << 4, /* GET, RANGE, COUNT, SELECT of a read: as of `revision`. COMPACT always has it */
	KV_EXTENDED = 1 << 5, /* the step has the fields from `options` to `delay_ms` */
	KV_FLAGS = 1 << 6, /* PUT, SET: the step has `key_flags` */
	KV_SIZES = 1 << 7, /* RANGE: in place of each value its size, as a u32 */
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
	BOUND_QUOTAS = 14, /* KV_QUOTAS_MAX, or KV_QUOTA_PREFIX_BYTES_MAX */
	BOUND_ROLES = 15, /* KV_ROLES_MAX, KV_ROLE_GRANT_BYTES_MAX or KV_PRINCIPAL_ROLE_BYTES_MAX */
	BOUND_GRANTS = 16, /* KV_GRANTS_MAX or KV_GRANT_BYTES_MAX */
	BOUND_ISSUERS = 17, /* KV_ISSUERS_MAX */
};

/* What stands in the way of a write. In results: never reused. */
enum kv_quota_cause {
	QUOTA_BYTES = 1, /* of a prefix */
	QUOTA_KEYS = 2,
	QUOTA_STATE = 3, /* the bytes of the state quota */
	QUOTA_ALARM = 4, /* an earlier write or an admin has raised the alarm */
};

/* Of two revisions, either of which may be 0 for "none". */
static inline uint64_t kv_older_revision(uint64_t a, uint64_t b)
{
	return a == 0 || (b != 0 && b < a) ? b : a;
}

#define WIRE_TABLE "worker/kv/format/kv.def"
#define WIRE_PREFIX kv
#include "common/wire_declare.h"

/* The next two messages are like those of kv.def. Their codecs are written by hand, because a field came later. */

/* A result has one number and one flag. Their names here depend on the kind of step, and steps.def has the details. */
struct kv_step_result {
	uint8_t kind; /* of the step */
	union {
		uint64_t count; /* of the records that it has returned, counted or deleted */
		uint64_t created; /* PUT, PUT_PRINCIPAL, PUT_ISSUER, SET_QUOTA: 1 if that is new */
		uint64_t verdict; /* SET, DELETE_IF, CHECK: enum kv_verdict */
		uint64_t oldest; /* COMPACT: the highest revision up to which anybody has compacted */
		uint64_t last_change; /* LOOKUP, LAST_CHANGE: a revision */
		uint64_t sessions_index; /* GET_SESSION, LIST_SESSIONS */
		uint64_t left_ms; /* TIME_LEFT */
		uint64_t holds; /* the steps of a lock: 1 if their lease holds it */
		uint64_t enforced; /* GET_ACCESS, WHOAMI: 1 if access control is on */
		uint64_t stamp; /* GET_LOGIN */
		uint64_t was_raised; /* SET_ALARM: 1 if the alarm was on before */
	};
	union {
		/* Of a page: the next one begins after the last key in `records`. DELETE_RANGE with a limit: there are keys after the
		 * last one deleted. */
		uint8_t more;
		uint8_t expires; /* GET, TIME_LEFT: the key has a time to live; for the latter also a lease */
		uint8_t was_compacted; /* COMPACT: it has changed nothing */
		uint8_t got_digest; /* PUT_PRINCIPAL */
		uint8_t refuses_passwords; /* GET_LOGIN */
		uint8_t alarm; /* LIST_QUOTAS: it is on */
	};
	/* GET, RANGE, KV_PREVIOUS: records. TXN: an encoded result. A page of the past may end at a key that did not exist then.
	 * That key follows the `count` records, in a record of version 0. */
	struct bytes records;
	bool partial; /* RANGE, COUNT: the caller may read only a part of the range */
	bool compacted; /* of a replayed answer: a compaction has taken the values out of `records` */
	bool hides_authors; /* EVENTS, HISTORY, LIST_CHANGES, WHOAMI: the caller may not see them */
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
	struct bytes byline; /* encoded */
};
void kv_record_put(struct buf *b, const struct kv_record *m);
/* The same, but only makes room for the value, whose data may be NULL. Returns the offset of that room. */
size_t kv_record_put_around_value(struct buf *b, const struct kv_record *m);
bool kv_record_get(struct reader *r, struct kv_record *m);

/* The size that this encoded byline adds to a kv_record. */
static inline size_t kv_record_byline_bytes(struct bytes byline)
{
	return byline.size > 0 ? sizeof(uint32_t) + byline.size : 0;
}

/* A folder is listed as a record that has only a key, and this as `create`. */
#define KV_FOLDER_CREATE 1
static inline bool kv_record_is_folder(const struct kv_record *m)
{
	return m->version == 0 && m->create == KV_FOLDER_CREATE;
}

/* Who makes a request. Zeroed memory is the anonymous caller. */
struct kv_caller {
	uint64_t principal, generation;
};
#define PRINCIPAL_NODE UINT64_MAX /* a member itself, which may do everything */
#define CALLER_NODE ((struct kv_caller){ PRINCIPAL_NODE, 0 })

/* What a client has shown: one of these as a byte, and its data. Empty: nothing. Sent between nodes: never reused. */
enum credential_kind {
	CREDENTIAL_TOKEN = 1, /* the SHA-256 of the token */
	/* The names of a verified certificate, each as wire bytes; the first known one counts. One that begins with a zero goes on with
	 * the common name, and stands for etcd's user of that name. */
	CREDENTIAL_CERTIFICATE = 2,
	CREDENTIAL_NODE = 3, /* no data; never from a client */
	/* U64 number and u64 stamp of a principal whose password a member has checked. Then the u64 epoch of the token's key; absent: 0. */
	CREDENTIAL_LOGIN = 4,
	/* The same, but the login may have ended, so the stamp does not count. It comes only with a step that has KV_IF_PUBLIC,
	 * or with no step. */
	CREDENTIAL_ENDED_LOGIN = 5,
	/* A kv_bearer, of a JWT that a member has verified. Earlier versions take it for none, but have no issuers either. */
	CREDENTIAL_JWT = 6,
};
#define CREDENTIAL_OF_NODE bytes_of("\3", 1)
#define CREDENTIAL_BYTES_MAX 4096

/* Returns false for any other credential. Both results borrow from it. */
static inline bool kv_credential_bearer(
    struct bytes credential, struct kv_bearer *bearer, struct kv_person *person)
{
	struct reader r = reader_of(credential);

	if (wire_get_u8(&r) != CREDENTIAL_JWT || !kv_bearer_get(&r, bearer))
		return false;
	r = reader_of(bearer->person);
	return kv_person_get(&r, person) && reader_done(&r);
}

/* --- checks --- */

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

static inline bool kv_step_edits_users(const struct kv_step *s)
{
	return s->kind >= STEP_ADD_USER && s->kind <= STEP_SET_AUTH;
}

static inline bool kv_step_amends_rights(const struct kv_step *s)
{
	return s->kind == STEP_ADD_RIGHTS || s->kind == STEP_REMOVE_RIGHTS;
}

static inline bool kv_step_edits_issuers(const struct kv_step *s)
{
	return s->kind == STEP_PUT_ISSUER || s->kind == STEP_DELETE_ISSUER;
}

/* Has this checked operation a timed step? */
bool kv_txn_is_timed(struct bytes txn);

/* --- helpers --- */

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

/* The number by which a selection orders a record. It is 0 for ORDER_KEY and ORDER_VALUE. */
uint64_t kv_selection_rank(const struct kv_selection *s, const struct kv_record *record);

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
