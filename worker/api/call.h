#ifndef WORKER_API_CALL_H
#define WORKER_API_CALL_H

#include "common/clock.h"
#include "worker/api/dialect.h"
#include "worker/api/shared_pieces.h"

/*
 * A call is one exchange with a client, and the requests to the consensus worker that it takes: its *flights*. A put has one
 * flight, a list in pages has one after the other, and a stream of watches has many at a time (docs/decisions/0050).
 *
 * The route supplies the functions of a call (struct call_ops). They do no I/O. They start flights through the environment, append
 * the body to `out`, and set `state`. The HTTP worker acts on that when the function has returned, so none is ever entered twice.
 *
 * Responses share the node's memory budget (docs/decisions/0071). A route keeps within it in one of three ways:
 *
 *   It streams pages.   It appends each page to `out`, and asks for the next at once. The HTTP worker holds a read back until
 *                       the client has taken most of the body and there is room for the answer, or else gives it ERR_BUSY.
 *   It collects pages.  It calls call_reserve() before it asks for a further one.
 *   It has the body.    It appends a slice to `out`, and sets `has_more`.
 */
struct call;

enum call_state {
	CALL_OPEN,
	CALL_BEGUN, /* env->response is the head, and the body follows. The call is open again afterwards */
	CALL_ANSWERED, /* env->response is the whole answer */
	CALL_FINISHED, /* `out` has the rest of the body */
	CALL_BROKEN, /* the body is incomplete, and the client must notice that */
};

/* About what the HTTP worker needs for any call, with its exchange, its flight and the route's state. */
#define CALL_BYTES ((size_t)3 * 1024)

/* For the client of a stream that is displaced. */
#define CALL_DISPLACED_TEXT                                                                                  \
	"this node is at a limit of streams ([http] connections_max), and this client has most of them; "    \
	"repeat it later"

/* What the HTTP worker knows about its node. */
struct call_node {
	uint64_t cluster, listed_cluster, member, term; /* as in struct ipc_cluster */
	uint64_t revision; /* the highest one that an answer has named */
	/* As in struct ipc_cluster; also UINT64_MAX while there is no consensus worker. */
	uint64_t sessions_index;
	unsigned level; /* the feature level of its state */
	bool etcd_snapshots; /* [etcd] snapshots */
	bool open_members; /* [etcd] open_members */
	bool etcd_process; /* [etcd] process */
	bool leaderless;
	bool cut_off; /* leaderless for longer than an election takes */
	bool stopping; /* this HTTP worker */
	bool stuck; /* as in struct ipc_cluster */
};

/* One answer of a flight. Borrowed. */
struct call_answer {
	void *tag; /* as given to ask() */
	enum request_kind kind;
	const struct ipc_answer *from; /* made by the HTTP worker if it refuses the flight or gives it up */
	bool is_refusal; /* the HTTP worker has not taken the flight */
	bool by_login; /* the flight had the token of a login, or a JWT that was accepted */
};

/* What all calls of a worker share. Tests make their own. */
struct call_env {
	struct call_node node;
	/* Both are reused by the next call, so fill them and use them within one function. */
	struct operation *operation;
	struct response *response;
	size_t held_free; /* a call may hold this much without room in the budget */
	size_t held_max; /* no call may hold more */
	struct shared_reads *shared_reads; /* of Consul's blocking queries; NULL: none */
	struct shared_pieces shared_pieces;
	size_t input; /* the bytes of streamed requests that the routes have not used yet; they count them */
	size_t judging; /* the streams whose caller is being judged; they count themselves */
	size_t health_watches; /* the streams of Health/Watch; they count themselves */
	struct instant costly_at; /* when a stream may handle the next costly message */
	bool backlogged; /* unread output of endless calls exceeds [http] watch_memory */
	uint32_t progress_ms; /* [http] watch_progress */

	/* Starts a flight for env->operation, and returns its id. Every flight gets an answer, also one that is refused. It is over
	 * with an error, or with an answer without `more`. A watch goes on when the consensus worker is replaced. */
	uint64_t (*ask)(struct call *c, void *tag);
	/* Ends a flight that has had an answer and is not over. It gets no further one. */
	void (*cancel)(struct call *c, uint64_t flight);
	/* Asks such a flight, a watch, for a progress mark (MARK in common/ipc/ipc.def). */
	void (*mark)(struct call *c, uint64_t flight);
	/* Has tick() of any open call run before this turn ends, but not from within this function. */
	void (*wake)(struct call *other);
	/* Gets room for `reserved` bytes, if that needs no wait. */
	bool (*reserve)(struct call *c);
	/* Returns the bytes that the budget leaves to the call now. */
	size_t (*room)(const struct call *c);
	struct instant (*now)(const struct call *c);
	struct about (*about)(const struct call *c);
};

struct call {
	struct call_env *env;
	struct match match; /* `rest` is valid only in begin() */
	struct note note; /* of the route's parse function, if it has one */
	bool head_only; /* the method is HEAD */
	bool secure; /* the client has come by TLS */
	bool
	    displaced; /* stop() is called because a limit needs its room, and not because the worker stops */
	bool
	    hurried; /* a waiting query is beyond its limit: it gets stop(), and should end within a second */
	bool begun; /* the client has got the head of the response */
	size_t unsent; /* of an endless call: bytes that were written, and that the client has not taken */
	size_t reserved; /* by call_reserve(): the call has this room, or its next read waits for it */

	/* The route sets these: */
	enum call_state state;
	struct buf out; /* the next bytes of the body */
	bool endless; /* as in struct exchange; a call that has only waited clears it for its answer */
	bool in_lines; /* each line of the body is a piece of its own: a chunk on HTTP/1.1 */
	bool waits; /* for a lock or a measurement, so its time says nothing about this node */
	bool is_on_trial; /* a stream that ends soon unless its caller turns out to be known */
	bool many_watches; /* it may have several at a time; set it before the first */
	bool input_waits; /* it wants no input() for now */
	/* It has begun, and wants flows() in a later turn, when the client has taken `out`. Cleared then. */
	bool has_more;
	size_t held; /* bytes that it collects elsewhere */
	size_t stays; /* bytes that an endless call keeps of its request; it may be displaced for them */
	/* The oldest revision of which it has more pages to read; 0: none. A compaction spares it for this call's reads. */
	uint64_t spared;
	int status; /* for the metrics, in place of the response's; 0: none */
	uint8_t grpc_code; /* likewise, if `status` is set */
	uint32_t messages_read, messages_put; /* of gRPC; the metrics take them away */
	enum err refusal; /* for the audit log, if it refuses after a flight with `may_refuse` */
	void *data;
};

/* A route may leave out those that it has no use for. The last four are called in any state, the others in CALL_OPEN. */
struct call_ops {
	/* If the route has a parse function, its result is in env->operation. Otherwise it runs on a lane if the body is costly
	 * (body_cost.h). Of the environment it then has only `node`, `operation`, `held_max`, room(), now(), and one ask() that returns no id. */
	void (*begin)(struct call *c, const struct request *q);
	/* ROUTE_STREAM: the next bytes of the request's body. */
	void (*input)(struct call *c, struct bytes more, bool last);
	void (*answer)(struct call *c, const struct call_answer *a);
	/* The client has taken some of the body. */
	void (*flows)(struct call *c);
	/* Called about ten times a second. */
	void (*tick)(struct call *c);
	/* The worker begins to stop, or the call is `hurried` or `displaced`. A call that could last for ever must end soon. */
	void (*stop)(struct call *c);
	/* Renders the head of the response, just before the first bytes of `out` are written or the call is finished. */
	void (*head)(struct call *c, struct response *out);
	/* Appends the trailers of a finished call whose head was sent before. Otherwise head() adds them. */
	void (*trailers)(struct call *c, struct buf *out);
	/* The client has got its answer, or is gone. Return true if there is something left to undo. The call is then *detached*: it
	 * is open again and keeps its flights, until it sets another state. Nothing is written. Start no flight here. */
	bool (*detaches)(struct call *c);
	/* The call is over, for whatever reason, and so are its flights. Frees `data`. */
	void (*end)(struct call *c);
};

/* For a route without functions of its own: one flight, whose answer the route renders. The pieces of a stream are passed on. */
extern const struct call_ops call_single;
/* Makes the route's rendering of an answer the whole answer of the call, or its head if more answers follow. */
void call_render(struct call *c, const struct call_answer *a);

/* Reserves room for holding `bytes` in all, at most env->held_max, and for one page besides. Returns false if the call has to wait.
 * The route must then drop what it holds and begin again, or calls could wait for each other. Its next read waits for the room. */
bool call_reserve(struct call *c, size_t bytes);
/* Ends the reservation. What the call still holds stays counted. */
void call_release(struct call *c);
/* For a call that cannot wait: returns how many bytes it may hold now. */
size_t call_room(const struct call *c);

#endif
