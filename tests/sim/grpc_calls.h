#ifndef TESTS_SIM_GRPC_CALLS_H
#define TESTS_SIM_GRPC_CALLS_H

#include "common/random.h"
#include "worker/api/etcd/rpc/grpc.h"
#include "worker/http/exchange.h"

/*
 * The client's side of calls of gRPC to the simulated HTTP workers. Bytes travel in pieces of any size, and a client of a stream
 * sometimes stops reading for seconds. No function here calls the client back; that happens in later events.
 */
struct universe;
struct node;
struct http;
struct sim_call;

struct sim_call_handlers {
	/* The message is valid only during the call. */
	void (*message)(struct universe *u, struct sim_call *c, struct bytes message);
	/* The call is idle again. A lost connection is GRPC_UNAVAILABLE. */
	void (*end)(struct universe *u, struct sim_call *c, enum grpc_code code, const char *why);
};

/* One call after the other. */
struct sim_call {
	struct exchange exchange; /* first, so that its operations find the rest */
	struct universe *universe;
	const struct sim_call_handlers *handlers;
	size_t owner; /* for the handlers */
	struct random dice;
	struct node *node; /* NULL: it is idle */
	struct http *http; /* of that node */
	bool given; /* the HTTP worker has the exchange */
	bool held, half_closed, end_told, due;
	struct buf input, unsent, received, why;
	enum grpc_code code;
};

#define SIM_CALLS_MAX 8

struct sim_calls {
	struct sim_call list[SIM_CALLS_MAX];
	size_t count;
};

/* It lives as long as the universe. */
struct sim_call *grpc_calls_new(struct universe *u, const struct sim_call_handlers *handlers, size_t owner);
void grpc_calls_fini(struct universe *u);
/* The node's HTTP worker has died. */
void grpc_calls_on_loss(const struct node *n);

/* A random node that takes calls, or NULL. */
struct node *grpc_calls_choose(struct sim_call *c);
/* Begins a call, perhaps with a deadline. `request` is the only message, or NULL if sim_call_send() follows. */
void sim_call_begin(
    struct sim_call *c, struct node *n, const char *path, bool needs_leader, const ProtobufCMessage *request);
void sim_call_send(struct sim_call *c, const ProtobufCMessage *message);
/* The call is idle at once, and its handlers hear no more of it. */
void sim_call_cancel(struct sim_call *c);
/* Returns the bytes of the node's memory budget that complete answers keep until their clients have them. */
size_t grpc_calls_allotted(const struct node *n);

#endif
