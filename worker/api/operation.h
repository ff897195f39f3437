#ifndef WORKER_API_OPERATION_H
#define WORKER_API_OPERATION_H

#include "common/conf/conf.h"
#include "common/ipc/ipc.h"
#include "worker/api/native/watcher.h"
#include "worker/http/message/message.h"
#include "worker/kv/format/format.h"

/*
 * A dialect turns a request into an operation for the consensus worker, and a note for itself. It needs the note when
 * it renders the answer.
 */

/* Limits that an HTTP worker checks before it sends a request to the consensus worker. */
struct limits {
	size_t key_bytes, value_bytes, body_bytes;
	size_t etcd_write_bytes, etcd_txn_ops;
};

/* What the result of a step shows. Results do not repeat what was asked. */
struct shape {
	uint64_t as_of; /* the revision that is read; 0: the present */
	bool keys_only; /* a list has no values */
	bool folders; /* a list has a separator */
	bool count; /* a list has the number of keys in its range */
	bool more; /* a delete tells whether keys remain */
	bool previous; /* a put or delete has the records that it replaced */
};

/* How a step goes through its keys. */
struct extent {
	enum kv_scope scope;
	uint64_t limit; /* 0: none */
	bool reverse;
};

struct note {
	bool write; /* errors tell whether the request was applied */
	bool stale; /* the answer has its age */
	bool verbose; /* the answer has details */
	bool html; /* the answer is a page for browsers */
	bool explain; /* errors have a text, even if those of the dialect have none */
	bool time_left; /* GET, ?ttl=1 */
	bool enables; /* PUT /v1/access switches it on */
	bool foreign_host; /* as in struct ipc_request; set by the caller after parsing */
	bool orphaned; /* a consensus worker has got the request, and has ended without an answer */
	uint32_t retry_s; /* ERR_LIMITED: for Retry-After; 0: one second */
	unsigned excluded_checks; /* of a probe; the bits are those of native/probe.c */
	struct shape shape; /* as the query asks for it */
	struct watcher watcher;
	uint16_t
	    refusal_status; /* the HTTP status with which the parse function refuses; 0: the error decides */
	uint8_t allowed_methods; /* with status 405: a bit for each enum method that the path has */
	bool pretty; /* the JSON is indented */
	bool leaderless; /* the node was, when the answer came */
	uint64_t wait_index; /* a blocking query waits for a higher index; 0: the request does not block */
	uint32_t wait_ms; /* of a blocking query, without its jitter */
	unsigned variant; /* which of its requests the route has parsed; the values are the route's */
	char *
	    new_token; /* ROUTE_TOKEN: set by the caller after parsing. Or one that a body has brought; owned, and wiped at the end */
	struct blob *list; /* data of the dialect, or NULL; owned */
	struct blob *tags; /* the conditions of a read (condition.h), or NULL; owned */
	struct blob *target; /* path and query for a redirect to the leader; NULL: no redirect; owned */
};

void note_fini(struct note *n);

/* Parameters of the query (parameter.def). */
struct parameters {
	uint64_t seen; /* the parameters that the query has: enum parameter_bit */
	struct extent extent;
	uint64_t token, before, flags, depth;
	bool serializable;
	/* The route parses these itself. They are borrowed from the request, and still encoded. */
	struct bytes wait, since, only, progress, ttl, lease, time, cluster, by, by_issuer;
	size_t ranges; /* how many `range` parameters it has yet to parse */
};

/* When the token of a login must have been valid. */
enum login_rule {
	LOGIN_DURING_CALL, /* so an open call outlasts its token's time */
	LOGIN_NOW,
	LOGIN_EVER, /* the flight carries CREDENTIAL_ENDED_LOGIN, so a new password does not matter either */
};

#define OPERATION_DEFERRED_MS 5
#define OPERATION_PASSWORD_BYTES 72 /* bcrypt ignores the rest */
#define OPERATION_HASH_PLACEHOLDER "\1 the HTTP worker writes the hash of the password over this\1"

/* Begin with zeroed memory, and set the fields up to `new_digest`. The struct is reused for all requests: operation_clear()
 * keeps these fields and the buffers. */
struct operation {
	const struct limits *limits; /* borrowed */
	enum on_follower on_follower; /* [http] on_follower */
	unsigned spoken; /* the dialects that are switched on: enum dialect_bit */
	bool ui_off; /* [http] ui = no */
	const char *scheme; /* of [http] advertise; for HTTP addresses of members that lack one; borrowed */
	const char *node, *datacenter; /* [node] id and [consul] datacenter; borrowed */
	size_t write_bytes; /* [consul] kv_max_value_size, for a dialect that limits its writes itself */
	struct bytes
	    credential; /* of the client (enum credential_kind); borrowed until the request is parsed */
	uint64_t
	    random; /* a REQUEST_LOCK or a REQUEST_CHANGE uses it up, for the id of a lease or a member */
	struct {
		uint8_t bytes[KV_DIGEST_BYTES];
	} new_digest; /* of a new token; a route with ROUTE_TOKEN uses it up */

	enum request_kind kind;
	enum read_level level;
	uint64_t time_ms; /* the time for an answer; 0: the longest allowed */
	bool
	    patient; /* READ, WRITE: while the node works towards the answer, `time_ms` may exceed [limits] request */
	uint32_t wait_ms; /* LOCK, HOT: the time to wait for the lock or to measure, in addition */
	uint64_t min_revision;
	bool as_bolt; /* BACKUP: as a snapshot of etcd */
	bool leader_only; /* a node that does not lead refuses the request, or redirects it */
	bool
	    signs_in; /* the call has the token `password` from now on, and the answer names its principal, if that is known */
	bool may_refuse; /* the route may refuse its client although the answer has no error */
	/* It is asked in the node's name, so the route alone decides what its client may learn. */
	bool as_node;
	enum login_rule login_rule;
	/* WATCH: the route needs no first answer but for the present revision, which may be stale. If ask() knows that, it sets
	 * `begun_with` to it, and the flight has begun. Its first events may then be OPERATION_DEFERRED_MS late. */
	bool may_begin;
	uint64_t begun_with;
	struct bytes password; /* borrowed */
	/* In a write, the hash of `plain` takes the place of OPERATION_HASH_PLACEHOLDER. A read is a STEP_GET_LOGIN: if `plain` fits the
	 * principal, the `principal` of its answer is a token; if not, its error is ERR_UNAUTHENTICATED. */
	bool has_plain;
	char plain[OPERATION_PASSWORD_BYTES + 1];
	struct bytes token; /* borrowed from the request */
	struct buf txn; /* the `operation` of a request in common/ipc/ipc.def */
	struct parameters parameters;
	struct note note; /* a copy takes over its memory; then zero it here */

	size_t section; /* the offset in txn of the length of the current section */
	/* operation_clear() zeroes the fields from `kind` to here, and names the others. */
	struct buf key, to, after, separator; /* keys and prefixes, decoded from the request */
	struct buf why; /* a sentence about the error; empty: use err_text() */
	enum err refusal; /* for `refusal` in struct call */
};

/* Returns an empty operation with the same fields up to `new_digest`. */
struct operation operation_like(const struct operation *op);
void operation_clear(struct operation *op);
void operation_free(struct operation *op);

/* Sets op->why to this sentence about the error, and returns `e`. */
enum err operation_refuse(struct operation *op, enum err e, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Appends the path, `suffix` and the query, for a Location header. Percent-encodes what is not printable ASCII. */
void operation_put_target(struct buf *to, const struct request *q, const char *suffix);

/* Errors: ERR_BAD_REQUEST for an empty key. For one that is too long, ERR_KEY_TOO_LONG if it comes from the path,
 * else ERR_TOO_LARGE. */
enum err operation_check_key(struct operation *op, struct bytes key, bool in_path);
/* The same for the name of a lock. */
enum err operation_check_lock(struct operation *op, struct bytes name, bool in_path);
/* Sets op->plain. Error: ERR_BAD_REQUEST. */
enum err operation_take_password(struct operation *op, struct bytes password);
/* Error: ERR_TOO_LARGE. */
enum err operation_check_value(struct operation *op, size_t size);

/* These write a kv_txn directly into op->txn, so that a value is copied only once. Add guards (if any), then steps,
 * with the functions of kv.h, and call operation_end(). */
void operation_begin_guards(struct operation *op);
void operation_begin_steps(struct operation *op);
void operation_end(struct operation *op);
/* Makes the whole operation, of this one step. */
void operation_of_step(struct operation *op, enum request_kind kind, const struct kv_step *step);
/* Puts another guard before those of a complete operation. It may borrow from the operation. */
void operation_insert_guard(struct operation *op, const struct kv_guard *guard);

/* Make the operation a change of members (common/ipc/member.h). If the id is empty, the new member's own id is used.
 * `http` may lack its scheme; if it is empty, the new member's own address is used. Errors: ERR_BAD_REQUEST,
 * ERR_TOO_LARGE. */
enum add_how {
	ADD_PLAINLY = 0,
	ADD_WAIT = 1 << 0, /* answer when the new member is a voter */
	ADD_REPLACE = 1 << 1, /* replace a member with this id, even if it may be alive */
	ADD_LEARNER = 1 << 2, /* it stays a learner */
};
enum err operation_add_member(
    struct operation *op, struct bytes id, struct bytes peer, struct bytes http, unsigned how);
enum err operation_remove_member(struct operation *op, struct bytes id);

#endif
