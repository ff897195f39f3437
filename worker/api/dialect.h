#ifndef WORKER_API_DIALECT_H
#define WORKER_API_DIALECT_H

#include "common/report/metric_text.h"
#include "common/report/status.h"
#include "worker/api/meaning.h"

struct call_ops;
struct dialect;

/*
 * A dialect turns HTTP requests into operations that all dialects share, and the answers into HTTP responses. Its
 * functions do no I/O and read no clock. To add a dialect, write a file with a table of routes, and add it to
 * worker/http_worker/services.c.
 */

/* Facts about this process, for answers that show them. */
struct about {
	const char *version, *build;
	uint64_t uptime_ms;
	const struct metric_board *board; /* the node's metrics, and the texts to print them with */
	const struct metric_words *words;
	const struct dialect *const *dialects; /* those of the listener; ends with NULL */
	unsigned spoken; /* the dialects that are switched on: enum dialect_bit */
	const char *exposure; /* conf_exposure() */
	bool audit_stuck;
	const struct buf *conf_report; /* a status_config */
	const struct log_tail *log_tail;
	struct bytes signers, issuer_reports; /* as in struct ipc_trust and struct ipc_fetched */
	struct bytes bearer; /* the CREDENTIAL_JWT of the call; empty: it has none */
	uint64_t (*wall_clock)(void); /* clock_wall_ms() */
	bool etcd_probes; /* [etcd] probes */
};

/* An answer to be rendered. It comes from the consensus worker, or from this process in its place. Borrowed. */
struct answer {
	enum err error; /* the answer's error or, if that is ERR_OK, its result's */
	enum applied applied; /* of a write that failed */
	struct bytes text; /* a sentence about the error; empty: use err_text() */
	struct bytes needs; /* of a denial (denial.h) */
	bool unknown_user; /* as in struct ipc_answer */
	bool token_expired, token_too_long; /* likewise */
	enum etcd_jwt_fault etcd_jwt_fault; /* likewise */
	struct bytes principal; /* as in struct ipc_answer */
	uint64_t revision; /* of the node that answered */
	uint64_t age_ms; /* the age of a stale read; UINT64_MAX: not known */
	bool stale; /* BACKUP; this and `lag` as in struct ipc_answer */
	uint64_t lag;
	struct kv_result result; /* WRITE, READ, LOCK; also set if the error is the result's */
	struct status_node status; /* STATUS, TRANSFER */
	struct bytes report; /* HOT. STATUS: the findings, as JSON */
	const struct note *note;
	const struct about *about;
};

enum route_flag {
	ROUTE_WRITE = 1, /* errors tell whether the request was applied */
	ROUTE_VALUE = 2, /* the body is a value, with the limit of values */
	ROUTE_LOCAL = 4, /* rendered at once, without asking the consensus worker */
	ROUTE_BODY = 8, /* a request may have a body */
	ROUTE_PROBE = 16, /* [http] probes says who may ask */
	ROUTE_TOKEN = 32, /* needs a new token: operation.new_digest and note.new_token */
	ROUTE_REPORT =
	    64, /* it reads about the node or all its state, so a condition on one key means nothing */
	ROUTE_STREAM =
	    128, /* the call gets the body by input(): as it comes on HTTP/2, and whole on HTTP/1.1 */
	ROUTE_PLAIN = 256, /* the body is copied or ignored, and never parsed */
	ROUTE_MONITORING = 512, /* [metrics] listen serves it too */
	ROUTE_ANY_QUERY = 1024, /* the query is for the page, such as an issuer's answer to a sign-in */
};

struct route {
	enum method method;
	const char *pattern; /* a path; one '*' in it matches any text */
	const char *says; /* what it does, for the list of routes at GET / */
	unsigned flags; /* enum route_flag */
	unsigned headers; /* those that it honours: enum header_bit */
	uint64_t parameters; /* likewise: enum parameter_bit */
	/* Turns the request into an operation. `rest` is the text that matched '*', still encoded, and may be a copy.
	 * `op` may borrow from `q`. With a costly body it runs on a lane, so it must not write to static memory. */
	enum err (*parse)(const struct request *q, struct bytes rest, struct operation *op);
	/* Renders an answer without error. The response may borrow from it. */
	void (*render)(const struct answer *a, struct response *out);
	/* Renders an answer with an error. NULL: use the dialect's function. */
	void (*error)(const struct answer *a, struct response *out);
	unsigned dialects; /* the route exists if one of these is switched on: enum dialect_bit; 0: always */
	const struct call_ops *call; /* call.h; NULL: call_single */
	const void *data; /* for those functions */
};

struct dialect {
	const char *name;
	const struct route *routes; /* ends with a route whose pattern is NULL */
	/* Renders an answer with an error, wherever the error was found. */
	void (*error)(const struct answer *a, struct response *out);
	bool open; /* ignores unknown parameters and bodies, as the original server did */
	bool follows; /* [http] on_follower applies to its requests */
	/* A dialect whose routes have calls and no parse functions has this in place of error(). It renders a request that the server
	 * refuses, and returns the status for the metrics. */
	int (*refuse)(const struct request *q, const struct limits *limits, enum err e, struct bytes why,
	    struct response *out);
	/* Of a service's gateway: returns a path as its routes have it, valid until the next call. Empty: it is another dialect's. */
	struct bytes (*path)(struct bytes given);
	size_t (*body_bytes_max)(const struct limits *limits); /* NULL: [http] body_max */
	const char *
	    label; /* stands before its patterns in metrics and logs, where another dialect has the same; or NULL */
	bool has_grpc_methods; /* the positions of its routes of POST are cells of AXIS_GRPC_METHOD */
	bool lacks_head; /* HEAD does not use its routes of GET */
	bool has_token_aliases; /* authorization_admit_aliases() applies to its requests */
	/* As body_is_costly(), for bodies that are no text; or NULL. The body is not empty. */
	bool (*is_costly)(const struct route *route, struct bytes body);
	/* Sees a request that has a route before anything else does, and may refuse it; or NULL. */
	enum err (*screen)(const struct request *q, struct operation *op);
};

#define DIALECTS_MAX 8

/* The dialects that a listener serves. */
struct service {
	const struct dialect *dialects[DIALECTS_MAX + 1]; /* ends with NULL */
	const struct dialect *grpc; /* for calls of gRPC, which has a route for any path; NULL: none */
	const struct dialect
	    *gateway; /* the same calls in JSON, with a route for any path that it claims; NULL: none */
	enum route_flag only; /* routes without this flag are not served; 0: all are */
};

/* The route of a request. If there is none, the fields explain why. */
struct match {
	const struct dialect *dialect; /* never NULL; without a route, the first dialect */
	const struct route *route; /* NULL: none */
	struct bytes rest; /* the text that matched '*' */
	unsigned methods; /* the methods of all routes whose pattern matches, a bit for each enum method */
	unsigned silent; /* dialects that have a route, but are switched off: enum dialect_bit */
	bool writes; /* a route that is switched off writes */
};

/* --- route.c --- */

/* Finds the route. `dialects` ends with NULL; `spoken` has those that are switched on (enum dialect_bit). HEAD uses
 * the routes of GET. */
struct match route_find(
    const struct dialect *const *dialects, unsigned spoken, enum method method, struct bytes path);
/* Returns the name of a route in metrics and logs: its pattern, after its dialect's label. Valid until the next call. */
const char *route_name(const struct dialect *d, const struct route *r);
/* Returns the value of an Allow header, such as "GET, HEAD, PUT". Valid until the next call. */
const char *route_allow(unsigned methods);
/* Returns the limit of request bodies for this route, in bytes. Sets *option to the name of the option that sets it
 * (static memory). */
size_t route_body_max(const struct match *m, const struct limits *limits, const char **option);

/* Is there a route, and does it have this flag? */
static inline bool match_has(const struct match *m, enum route_flag flag);
/* Returns true if an error must tell whether the request was applied. */
bool match_is_write(const struct match *m, enum method method);

/* --- dialect.c: from a request to an operation --- */

/* Parses the request into `op`. Errors: those of the route; ERR_NOT_FOUND and ERR_METHOD if there is no route. */
enum err dialect_parse(const struct match *m, const struct request *q, struct operation *op);

/* Returns the name of a dialect, such as "m2", in static memory. `n` is its number, not its bit. NULL: there is
 * none. */
const char *dialect_name(size_t n);

/* Refuses a request of dialects that are switched off. Returns ERR_NOT_FOUND, with a sentence that names them. */
enum err dialect_refuse_silent(struct operation *op, unsigned dialects);

/* --- dialect_decode.c and dialect_render.c: from an answer to a response --- */

/* Decodes the consensus worker's answer to a request of this kind. Sets neither `note` nor `about`. The result borrows from
 * `from` and `why`. */
struct answer dialect_decode(enum request_kind kind, const struct ipc_answer *from, struct buf *why);
/* Renders the consensus worker's answer to a request of this kind. If only the leader may answer, and it is another
 * node, the response is a 307 in every dialect. */
void dialect_render(const struct match *m, enum request_kind kind, const struct note *note,
    const struct ipc_answer *from, const struct about *about, struct response *out);
/* Renders the answer of a route with ROUTE_LOCAL, or the head of a watch, which needs no `about`. */
void dialect_render_local(const struct match *m, const struct note *note, uint64_t revision,
    const struct about *about, struct response *out);
/* Renders an error that this process found. `applied` tells whether a write may have been applied. `revision` is the
 * last revision that the consensus worker has reported. */
void dialect_refuse(const struct match *m, const struct note *note, enum err e, enum applied applied,
    struct bytes text, uint64_t revision, struct response *out);

extern const struct dialect native; /* native.c */
extern const struct dialect etcd, etcd_gateway; /* etcd.c */
extern const struct dialect consul; /* consul.c */
extern const struct dialect m2; /* m2.c */
extern const struct dialect shared_key; /* key.c: hraft, raftdb and raft-kv-demo */
extern const struct dialect raft_kv_example; /* raft_kv_example.c */

/* Adds the words without which etcd's metrics are not shown (etcd/metric_words.c). */
void etcd_add_metric_words(struct metric_words *w);

/* --- inline, because each request calls them many times --- */

static inline bool match_has(const struct match *m, enum route_flag flag)
{
	return m->route != NULL && (m->route->flags & flag) != 0;
}

#endif
