#ifndef CTL_ETCD_CLIENT_H
#define CTL_ETCD_CLIENT_H

#include "build/etcd.pb-c.h"
#include "common/clock.h"
#include "common/mem.h"

/*
 * A connection to some member of etcd, signed in as --user. After a failure it goes to the next endpoint. It ends the process if
 * etcd refuses for good, if all endpoints have failed for --timeout, or if one belongs to another cluster than the first.
 */
struct session;

/* Takes the list of URLs for all sessions. A wrong one ends the process. */
void sessions_set_endpoints(const char *list);
/* etcd's id of the cluster; 0 before the first answer. */
uint64_t sessions_cluster(void);

/* It connects when it is used. */
struct session *session_new(void);
/* Its calls must have ended. */
void session_free(struct session *s);

/* The number of etcd's users; -1 if the caller lacks the role root. It asks once, and any other failure gives 0. */
int64_t session_count_users(struct session *s);

enum etcd_method {
	METHOD_AUTHENTICATE,
	METHOD_USERS,
	METHOD_RANGE,
	METHOD_WATCH,
	METHOD_LEASES,
	METHOD_TIME_TO_LIVE
};

struct etcd_call;
struct etcd_call *session_call(struct session *s, enum etcd_method method, const ProtobufCMessage *request);
/* Accepts NULL. */
void etcd_call_end(struct etcd_call *c);

enum heard {
	HEARD_PIECE,
	HEARD_END, /* the response is complete */
	HEARD_NOTHING, /* only from etcd_call_poll() */
	HEARD_COMPACTED,
	HEARD_FAILURE, /* of all calls of the session; make them again */
};
/* A part of a response (pieces.h), as a message of its type. It is valid until the call is used again. */
struct response_piece {
	const void *message;
	bool last; /* of its response */
};
/* Waits for the next piece. To be silent for --timeout is a failure. */
enum heard etcd_call_hear(struct etcd_call *c, struct response_piece *out);
/* The same, but silence is no failure. */
enum heard etcd_call_poll(struct etcd_call *c, struct span wait, struct response_piece *out);

/* The caller judges a stream. After a failure it makes the call again. Without a success, failures add up to --timeout. */
void session_note_failure(struct session *s, const char *why);
void session_note_success(struct session *s);

#endif
