#ifndef CTL_ETCD_CLIENT_H
#define CTL_ETCD_CLIENT_H

#include "build/etcd.pb-c.h"
#include "common/clock.h"
#include "common/err.h"
#include "common/mem.h"

/*
 * A connection to some member of etcd, signed in as --user. After a failure it goes to the next endpoint. It ends the process if
 * etcd refuses for good, if all endpoints have failed for --timeout, or if one belongs to another cluster than the first.
 */
struct etcd_client;

/* Sets the list of URLs for all clients. A wrong one ends the process. */
void etcd_clients_set_endpoints(const char *list);
/* etcd's id of the cluster; 0 before the first answer. */
uint64_t etcd_clients_cluster(void);

/* The client connects at its first call. */
struct etcd_client *etcd_client_new(void);
/* Its calls must have ended. */
void etcd_client_free(struct etcd_client *client);

enum etcd_method {
	METHOD_AUTHENTICATE,
	METHOD_USERS,
	METHOD_ROLES,
	METHOD_SNAPSHOT,
	METHOD_RANGE,
	METHOD_WATCH,
	METHOD_LEASES,
	METHOD_TIME_TO_LIVE
};

/* Calls a method without parameters, and passes on each piece of its answer. A failure does not end the process: ERR_FORBIDDEN, ERR_IO. */
enum err etcd_client_ask_once(struct etcd_client *client, enum etcd_method method,
    void (*take)(void *arg, const void *message), void *arg);

struct etcd_call;
struct etcd_call *etcd_call_start(
    struct etcd_client *client, enum etcd_method method, const ProtobufCMessage *request);
/* Accepts NULL. */
void etcd_call_end(struct etcd_call *c);

enum call_result {
	CALL_PIECE,
	CALL_END, /* the response is complete */
	CALL_SILENCE, /* only from etcd_call_poll() */
	CALL_COMPACTED,
	CALL_FAILURE, /* of all calls of the client; make them again */
};
/* A part of a response (pieces.h), as a message of its type. It is valid until the call is used again. */
struct response_piece {
	const void *message;
	bool last; /* of its response */
};
/* Waits for the next piece. To be silent for --timeout is a failure. */
enum call_result etcd_call_receive(struct etcd_call *c, struct response_piece *out);
/* The same, but silence is no failure. */
enum call_result etcd_call_poll(struct etcd_call *c, struct span wait, struct response_piece *out);

/* For a stream, the caller decides what counts as a failure or a success.
 * After a failure it makes the call again. Without a success, failures add up to --timeout. */
void etcd_client_note_failure(struct etcd_client *client, const char *why);
void etcd_client_note_success(struct etcd_client *client);

#endif
