#ifndef CTL_CLIENT_TRIP_H
#define CTL_CLIENT_TRIP_H

#include <time.h>

#include "ctl/client/query.h"

/* One request to one node, and its answer. Any number may be under way; they share connections. Hides libcurl. */

enum trip_fault {
	FAULT_NONE,
	FAULT_NETWORK,
	FAULT_SILENCE,
	FAULT_NOT_HTTP, /* something else listens there */
	FAULT_TLS,
	FAULT_CERTIFICATE, /* the node's is not accepted */
	FAULT_STOPPED, /* by the query's sink or tick */
	FAULT_DECLINED, /* by the query's screen */
	FAULT_FOREIGN, /* the node belongs to another cluster than cluster.h has */
};

struct trip {
	const char *url; /* of the endpoint; borrowed; NULL for a knock */
	bool done;
	bool sent; /* the node may have got the request */
	bool resent; /* a reused connection broke, and libcurl has repeated the request */
	bool streamed; /* the sink has got a part of the answer */
	enum trip_fault fault;
	long status; /* 0 after a fault */
	struct buf body;
	struct instant began, ended;
	struct trip_inside *inside;
};

/* Starts a trip that takes at most `limit` and the query's wait. Borrows the query until the trip is done. */
struct trip *trip_start(const char *url, struct query *q, struct span limit);
/* Starts a trip that only connects to HOST:PORT. */
struct trip *trip_knock(const char *address, struct span limit);
/* Advances all trips. Returns when something has happened, or after a moment. */
void trips_advance(void);
/* Returns whether it is done, and ends it if it has been silent for too long. */
bool trip_check(struct trip *t);
/* Since when has nothing been sent or received? */
struct span trip_silence(const struct trip *t);
/* Ends it with FAULT_STOPPED, unless it is done. */
void trip_stop(struct trip *t);
/* Waits until this one is done. Does not call the query's tick. */
void trip_finish(struct trip *t);
/* Accepts NULL, and a trip that is under way. */
void trip_free(struct trip *t);

/* Has the node refused our credentials? */
bool trip_is_denied(const struct trip *t);
/* Has a standby refused the request? */
bool trip_has_met_standby(struct trip *t);
/* Is the node's certificate trusted, but does not cover the address? */
bool trip_is_misnamed(const struct trip *t);
/* Has the node presented the first certificate of this file? */
bool trip_has_met_certificate(const struct trip *t, struct bytes pem);
/* The node's time of day when it answered; -1 if it is not known. */
time_t trip_date(struct trip *t);

/* These borrow from a trip that is done. trip_header() also serves once the head has come. */
const char *trip_text(struct trip *t); /* the body; NULL if `t` is */
json_t *trip_json(struct trip *t); /* NULL if the body is not JSON */
const char *trip_header(struct trip *t, const char *name); /* "" if absent; valid until the next call */
const char *trip_problem(struct trip *t); /* why it is no success, for people */

#endif
