#ifndef WORKER_REPLICA_REQUESTS_PENDING_H
#define WORKER_REPLICA_REQUESTS_PENDING_H

#include <sys/queue.h>

#include "common/clock.h"
#include "common/fair_queue.h"
#include "common/ipc/ipc.h"
#include "common/limits/deadline.h"
#include "common/limits/waits.h"
#include "worker/kv/kv.h"
#include "worker/replica/requests/writes/pipeline.h"
#include "worker/replica/requests/writes/write_cost.h"

/*
 * The requests that wait in a replica. Each one is in exactly one stage and gets exactly one answer, which may come in any stage.
 * These are the usual paths. The table in pending.c has all legal moves.
 *
 * 	a write			NEW -> WRITTEN, answered when this node applies its entry; HELD before that until its turn (write_turns.h)
 * 	a read	stale:		NEW -> APPLIED -> QUEUED -> READING
 * 		leader:		the same on the leader; on others ASKED, sometimes after a wait in QUEUED
 * 		linearizable:	NEW -> INDEX -> INDEXING -> APPLIED -> QUEUED -> READING
 * 		timed:		like linearizable on the leader; on others ASKED
 * 	a leadership transfer	NEW -> TRANSFER, answered when another node leads
 * 	a change of members	NEW -> CHANGING, answered when this node knows that it is committed
 */
enum stage {
	STAGE_NEW, /* is routed in this turn */
	STAGE_ROUTE, /* could not be routed; retried when the leader changes, and periodically */
	STAGE_GATED, /* waits until this node knows the present principals (gate.h) */
	STAGE_HELD, /* a write that waits for its turn to be proposed or forwarded */
	STAGE_WRITTEN, /* proposed here or forwarded to the leader, in `term` */
	STAGE_ASKED, /* a read that was passed to another node as a whole */
	STAGE_INDEX, /* waits for the next question for a read index */
	STAGE_INDEXING, /* raft is working on question `batch` */
	STAGE_APPLIED, /* waits until entries up to `index` are submitted to the state lane */
	STAGE_QUEUED, /* a read that waits until earlier results have been sent (reads.h) */
	STAGE_READING, /* is on the state lane, the fetch lane or a load lane */
	STAGE_TRANSFER, /* the leader of `term` was asked to transfer its leadership */
	STAGE_PASSED, /* a request of a node that cannot use its own state: passed to a member, once */
	STAGE_CHANGING, /* the leader of `term` was asked for the change */
	STAGE_COUNT
};

/* The `client` of requests that other nodes have passed on, and of those that the replica makes by itself. */
#define CLIENT_REMOTE UINT32_MAX
#define CLIENT_SELF (UINT32_MAX - 1)

struct replica;
TAILQ_HEAD(pending_list, pending);

/* The search for a node that has the revision of a read (past.h). Zeroed memory: there is none. */
struct past_search {
	bool is_on;
	/* The best answer so far: */
	uint64_t floor; /* at which it has ended */
	uint64_t best; /* the node that gave it */
	bool is_refusal; /* it is ERR_COMPACTED, and has nothing else to tell */
	uint64_t revision; /* the highest of all answers */
	bool was_busy; /* a member could not look */
	unsigned answers; /* of other members */
	/* Who is asked: */
	uint64_t leader; /* the one that has answered, or this node; 0: none yet */
	uint64_t passed; /* the other members up to this incarnation are done */
	bool is_final; /* `best` is asked again */
	uint64_t member, term; /* whom it waits for, and since which term; 0: nobody, or the leader */
	struct instant give_up_at;
};

struct pending {
	uint64_t number; /* of the current attempt; log entries and messages use it */
	uint32_t client;
	uint64_t id; /* chosen by the client */
	uint64_t remote; /* the node that passed it on; 0: a client of this node */
	uint64_t remote_start;
	uint64_t passed_to; /* STAGE_ASKED, STAGE_PASSED: the node that is to answer */
	uint64_t flow; /* whose turn it takes (common/net/flow.h); never changes */
	struct flow_account *account; /* of that flow; a reference */
	uint32_t work_us; /* what the flow has been charged for it */
	struct buf credential; /* empty: none */
	struct blob *
	    unvouched; /* a credential of `remote` that does not count (gate_admits_remote()); owned, or NULL */
	struct kv_caller caller;
	bool stranger; /* its token is unknown */
	uint64_t identified_at; /* the version of the principals as of which these two are */
	bool caught_up; /* this node has applied all that was committed when the request arrived */
	enum request_kind kind;
	enum read_level level;
	enum stage stage;
	struct deadline deadline;
	struct instant begun;
	struct instant asked; /* WRITTEN, INDEXING, ASKED: when it was sent or proposed */
	struct instant known; /* when a read's index became known */
	uint64_t term, index, batch,
	    min_revision; /* index: a read waits for it to be applied, a CHANGE for a configuration */
	bool unled; /* at least once it could not be routed, usually because there was no leader */
	bool big; /* READ: see reads.h */
	bool timed; /* READ: see kv_txn_is_timed(). It runs on the leader of `term` */
	bool prompt; /* READ: a renewal or a look at a lock; see reads.h */
	struct read_progress
	    *progress; /* READ: of this attempt, between two slices; owned. NULL: it has none */
	bool has_failed_loading; /* READ: a load lane could not complete its result (loaders.h) */
	bool relayed; /* `remote` cannot use its own state, and does not take this node for the leader */
	bool may_ask; /* READ: its turn to ask another node has come; valid in this turn */
	struct fair_queue *queued_in; /* HELD, QUEUED: the queue in which `turn` is; NULL: none */
	struct fair_item turn; /* its owner is this request */
	struct instant queued_at; /* HELD, QUEUED: since when */
	struct waits waits;
	enum limit refused_by; /* set just before its answer */
	unsigned queue; /* QUEUED: the enum read_queue */
	struct write_cost cost; /* HELD, WRITTEN */
	struct passage passage; /* WRITTEN, if it was forwarded */
	/* Only the leader may execute it, and it is not known yet whether this node leads. */
	bool leader_only;
	struct deadline full_deadline; /* replaces `deadline` when that is known */
	bool accepted; /* CHANGE: a leader has written it to its log */
	bool told_before; /* CHANGE: a former leader was asked, and may have begun it */
	/* WRITE, READ: the feature level that it needs and that the state had not reached; 0: none */
	unsigned needs;
	uint64_t spared; /* READ: as in struct ipc_request */
	struct past_search past; /* READ */
	bool
	    last_resort; /* READ: no other node may be asked for the past, because `remote` does that, or none has more */
	uint64_t allowance; /* WRITE: that an earlier attempt has needed; 0: the leader estimates one */
	uint64_t newcomer; /* CHANGE: the incarnation to be added; 0: not known yet */
	struct blob *data; /* WRITE: the command; READ: the txn; TRANSFER: an id; CHANGE: a member_change */
	/* For a request that the replica has made on behalf of the client: gets the answer in its place. It must not add or
	 * free requests. NULL: the client gets the answer. */
	void (*take)(struct replica *r, void *arg, const struct ipc_answer *a);
	void *take_arg;
	TAILQ_ENTRY(pending) in_stage;
	LIST_ENTRY(pending) in_wheel, by_number, by_client;
};
LIST_HEAD(pending_slot, pending);

#define WHEEL_SLOTS 256
#define WHEEL_MS 64

struct pendings {
	struct pending_list stages[STAGE_COUNT];
	/* Two hash tables of `slots` each, which is a power of two. They never shrink, like `free`. */
	struct pending_slot *by_number, *by_client;
	size_t slots;
	struct pending_list free;
	int64_t wheel_at; /* no request is due before the end of this slot */
	uint64_t *next_number;
	uint64_t forwarded_number, forwarded_to, forwarded_term; /* of the last write that was forwarded */
	struct flow_accounts accounts;
	struct pipeline pipeline;
	uint32_t count; /* all requests */
	uint32_t written; /* those in STAGE_WRITTEN */
	uint32_t big_asked; /* those in STAGE_ASKED that are big */
	uint64_t bytes; /* the size of all their data */
	struct pending_slot wheel[WHEEL_SLOTS]; /* by deadline */
};

/* Borrows the counter from which requests get their numbers. */
void pendings_init(struct pendings *s, uint64_t *next_number, struct instant now);
/* Frees all requests without answering them. */
void pendings_fini(struct pendings *s);

/* Adds a request in STAGE_NEW, with a new number. Takes `data`. */
struct pending *pending_new(struct pendings *s, uint32_t client, uint64_t id, uint64_t flow,
    struct deadline deadline, struct blob *data);
/* Gives the request a new number, so that late messages about the former attempt don't reach it. */
void pending_renumber(struct pendings *s, struct pending *p);
/* Takes `data`, and drops the former. */
void pending_set_data(struct pendings *s, struct pending *p, struct blob *data);
void pending_set_deadline(struct pendings *s, struct pending *p, struct deadline deadline);
/* Asserts that the request's kind and its present stage allow the move. */
void pending_move(struct pendings *s, struct pending *p, enum stage stage);
/* Moves it to a stage in which it waits in `queue`: behind the other requests of its flow or, with `first`, before them. */
void pending_queue(
    struct pendings *s, struct pending *p, enum stage stage, struct fair_queue *queue, bool first);
void pending_free(struct pendings *s, struct pending *p);

/* These return NULL if there is none. */
struct pending *pending_find(const struct pendings *s, uint64_t number);
struct pending *pending_find_client(const struct pendings *s, uint32_t client, uint64_t id);

static inline struct pending *pending_first(const struct pendings *s, enum stage stage)
{
	return TAILQ_FIRST(&s->stages[stage]);
}

/* Returns a request whose deadline has passed, or NULL. The caller must answer or free it before the next call. */
struct pending *pending_expired(struct pendings *s, struct instant now);
/* When to call pending_expired() again; INSTANT_NEVER if there are no requests. */
struct instant pending_deadline(const struct pendings *s);

#endif
