#ifndef WORKER_HTTP_WORKER_CALLS_CALLS_H
#define WORKER_HTTP_WORKER_CALLS_CALLS_H

#include "worker/api/call.h"
#include "worker/http/message/trace.h"
#include "worker/http/server.h"
#include "worker/http_worker/calls/credit.h"
#include "worker/http_worker/calls/flight.h"
#include "worker/http_worker/sharing/pacing.h"
#include "worker/http_worker/sharing/seats.h"

/*
 * Runs the functions of calls (worker/api/call.h), and writes what they leave to the client. The body of an endless call is
 * collected during a turn and then written at once.
 *
 * Writing may begin the next request of a connection, and may end other calls of it. So after any function here, look up
 * calls and flights again.
 */
struct http;

struct served_call {
	struct call call; /* first, so that the environment finds the rest */
	struct http *http;
	const struct call_ops *ops;
	struct exchange *exchange;
	uint64_t cluster; /* the one that the client has named; 0: none */
	struct instant begun, answered; /* the latter: when a flight last had its first answer */
	struct waits waits; /* of the exchange before `begun`, and then of the flights in both processes */
	struct span unread; /* the total of the former */
	LIST_HEAD(, flight) flights;
	struct credit credit;
	struct seat *seat; /* NULL unless it is a stream or a waiting query */
	struct pacing pacing;
	struct buf refusals; /* struct refusal (admission.h) */
	size_t written; /* of call.out, while a large body leaves in pieces */
	/* Its further flights are pages of one answer, which a rate limit must not cut short. */
	bool continues;
	bool streamed; /* ROUTE_STREAM */
	bool detached; /* as in struct call_ops; `exchange` is a copy */
	bool signs_in; /* its response may have a token, so no copy of it may stay */
	bool endless, input_held; /* as last passed on to the exchange */
	bool unwritten; /* it is in calls.unwritten */
	bool woken; /* it is in calls.woken */
	bool resumed; /* it is in calls.resumed */
	struct trace trace;
	TAILQ_ENTRY(served_call) in_all, in_unwritten, in_woken, in_resumed;
};

struct calls {
	TAILQ_HEAD(, served_call) all, unwritten, woken;
	TAILQ_HEAD(, served_call) resumed; /* those with `has_more` that may go on */
	struct seats seats;
	uint64_t spared; /* the oldest of the open calls; it falls at once, and rises with calls_tick() */
	struct instant sweep_stays; /* until then, no call puts the sweep off */
	size_t detached; /* the number of detached calls; the worker does not end before them */
	struct served_call *next; /* the next call of a visit; freeing that call moves this on */
};

void calls_init(struct http *h);
/* Begins a call. Takes the note of h->operation. */
void calls_begin(
    struct http *h, struct exchange *x, const struct match *m, const struct request *q, uint64_t cluster);
/* A call whose begin() has run with another environment. */
struct begun_call {
	struct call call;
	bool asks; /* it has asked for a flight, with this tag */
	void *tag;
};

/* Like calls_begin(). Takes over the call's memory. The operation of its flight is in h->operation. */
void calls_adopt(struct http *h, struct exchange *x, const struct request *q, const struct begun_call *begun);
/* Passes an answer to the flight's call. Removes the flight if it is over. */
void calls_answer(struct http *h, struct flight *f, const struct ipc_answer *a);

/* For the handlers of the server. `tag` is that of the exchange. */
void calls_input(uint64_t tag, struct bytes more, bool last);
void calls_flow(uint64_t tag);
void calls_drop(uint64_t tag);

/* Runs the calls that were woken in this turn, and writes what was collected. */
void calls_flush(struct http *h);
/* Grants the room that has become free, and lets the first resumed call go on. */
void calls_resume(struct http *h);
void calls_tick(struct http *h);
void calls_stop(struct http *h);
/* Ends calls while their seats exceed a limit. Returns their number. */
size_t calls_displace(struct http *h);

/* Facts for an answer to a client of this service. */
struct about calls_about(const struct http *h, const struct service *service);

#endif
