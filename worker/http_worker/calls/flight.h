#ifndef WORKER_HTTP_WORKER_CALLS_FLIGHT_H
#define WORKER_HTTP_WORKER_CALLS_FLIGHT_H

#include <sys/queue.h>

#include "common/ipc/ipc.h"
#include "common/limits/deadline.h"
#include "worker/api/operation.h"
#include "worker/http/sharing/accounts.h"
#include "worker/http_worker/access/logins.h"
#include "worker/signon/verdict.h"

/*
 * The table of flights. A flight is one request of a call (calls.h) to the consensus worker. It lasts until its answer, or until
 * its stream ends if it is answered by one. Slots are reused without allocation. The id of a flight contains its slot and a
 * counter of the slot's uses, so a late answer is never taken for the answer to a newer request.
 */

/* The window (credit.h) of a call whose stream is no watch. That of watches is [http] watch_buffer. */
#define FLIGHT_WINDOW_BYTES ((size_t)1024 * 1024)

/* What a flight waits for. Only flight_enter() changes it. */
enum flight_stage {
	FLIGHT_VACANT, /* the slot has no flight */
	FLIGHT_READY, /* for a consensus worker that takes requests */
	FLIGHT_HELD, /* a read, for its client or for room (pacing.h) */
	FLIGHT_HASHING, /* for bcrypt (passwords.h) */
	FLIGHT_VERIFYING, /* for the verdict on its JWT (bearers.h) */
	FLIGHT_SENT, /* for its first answer */
	FLIGHT_DELAYED, /* for its deadline, when it learns that its token is not valid */
	FLIGHT_STREAMING, /* for further answers */
	FLIGHT_SUSPENDED, /* a watch that was streaming, for the next consensus worker */
	FLIGHT_RESUMING, /* that watch, for the first answer of that worker */
};

struct flight {
	uint64_t id;
	enum flight_stage stage;
	bool orphaned; /* an earlier consensus worker has got it, and has ended without an answer */
	struct account *account; /* of its client's address; a reference */
	struct served_call *call;
	void *tag; /* the route's */
	LIST_ENTRY(flight) in_call;
	/* What the consensus worker gets. dispatch_send() adds the bytes, and what differs from one sending to the next. A watch sets
	 * `cluster` to the one that it has had answers from. `wait_ms` counts from `begun`. */
	struct ipc_request head;
	bool may_refuse; /* as in struct operation */
	bool as_node; /* likewise */
	enum login_rule login_rule; /* likewise */
	enum login_state login; /* as it counts for this flight */
	/* It has a JWT, or the token of a login that this worker could not verify; it is kept until its answer. */
	bool unproven;
	/* bearers.h */
	struct {
		uint64_t edition; /* of the signers by which it was judged; 0: it was not */
		enum verdict_kind kind;
		struct blob *credential; /* JWT_ACCEPTED, else NULL; owned */
		struct bearer_job *job; /* FLIGHT_VERIFYING, else NULL */
	} jwt;
	bool drops_token; /* it was refused for its token, and asks again without, for a public lease */
	struct password_job *password; /* passwords.h; or NULL */
	bool signs_in; /* its answer must name the caller */
	struct blob *caller; /* that name, or NULL; owned */
	struct audit_entry *audit; /* audit.h; one allocation, or NULL; owned */
	struct {
		uint64_t revision; /* with `part` its position, as in kv_watch */
		uint32_t part;
		bool wants_mark; /* it has not got the progress mark that it has asked for */
	} watch;
	struct instant begun;
	struct deadline
	    deadline; /* of the answer, or of a stream's next piece; pacing.h judges it in FLIGHT_HELD */
	/* Token and operation, one after the other, for sending the request later or again. Empty for a write that was
	 * sent, because a write is never sent twice. */
	struct buf kept;
	size_t token_bytes;
	size_t work; /* pacing_count_work() */
};

struct flights;

/* Makes a table for `max` flights at a time, and the overdraft of LIMIT_FLIGHTS. Borrows the accounts. */
struct flights *flights_new(struct accounts *accounts, size_t max);
/* Accepts NULL. */
void flights_free(struct flights *t);
/* Uses a free slot for a client (common/net/flow.h). The flight is ready. Returns NULL if the limit of `max` less `spare` refuses it. */
struct flight *flights_add(struct flights *t, size_t spare, uint64_t flow);
/* Returns NULL if that request is not in flight any more. */
struct flight *flights_find(const struct flights *t, uint64_t id);
void flights_remove(struct flights *t, struct flight *f);
size_t flights_count(const struct flights *t);
/* Returns the next flight, or NULL after the last one. Begin with *at = 0. The caller may add and remove flights
 * while it iterates. It may or may not see those that it adds. */
struct flight *flights_next(const struct flights *t, size_t *at);

/* Asserts that this stage may follow the present one, and that the flight has what the stage needs. */
void flight_enter(struct flight *f, enum flight_stage stage);

/* Does the consensus worker that is running now have it? */
static inline bool flight_is_sent(const struct flight *f)
{
	return f->stage == FLIGHT_SENT || f->stage == FLIGHT_STREAMING || f->stage == FLIGHT_RESUMING;
}

/* Is it a watch that has lost its consensus worker, and has had no answer from another? That is due at its deadline. */
static inline bool flight_is_interrupted(const struct flight *f)
{
	return f->stage == FLIGHT_SUSPENDED || f->stage == FLIGHT_RESUMING;
}

/* Has it had an answer that more follow? */
static inline bool flight_has_stream(const struct flight *f)
{
	return f->stage == FLIGHT_STREAMING || flight_is_interrupted(f);
}

/* Returns a new id that no flight ever has, for a group of watches. */
uint64_t flights_name_group(struct flights *t);

/* Returns the limit for the copies below. Watches and requests for locks keep theirs for long, so each has its own. */
enum limit flights_kept_limit(enum request_kind kind);
/* Does that limit admit a copy of this size? */
bool flight_may_keep(const struct flights *t, const struct flight *f, size_t bytes);
/* Copies token and operation, for sending them later or again. */
void flight_keep(struct flights *t, struct flight *f, struct bytes token, struct bytes operation);
/* Borrows the operation from that copy. */
struct bytes flight_operation(const struct flight *f);
/* Drops the copy. */
void flight_drop_kept(struct flights *t, struct flight *f);
/* Returns the bytes that count towards the limit for this kind. */
size_t flights_kept(const struct flights *t, enum request_kind kind);

/* Tells a waiter that this worker is stopping. Static memory. */
const char *flight_dismissal(const struct flight *f);

#endif
