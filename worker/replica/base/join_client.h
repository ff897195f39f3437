#ifndef WORKER_REPLICA_BASE_JOIN_CLIENT_H
#define WORKER_REPLICA_BASE_JOIN_CLIENT_H

#include "common/buf.h"
#include "worker/raft/quorum.h"

/* The interface through which a replica asks other nodes over HTTP. members/join.h decides what to ask. */

enum join_request {
	/* GET /v1/status */
	JOIN_GET_STATUS,
	/* POST /v1/members, with this node's id and its advertised peer address */
	JOIN_POST_MEMBER,
};

enum join_outcome {
	JOIN_OK,
	JOIN_NO_ANSWER,
	JOIN_TLS_FAILED,
	/* Something other than a Holdfast node has refused the request. */
	JOIN_NOT_HOLDFAST,
	/* Access control has refused it. */
	JOIN_DENIED,
	JOIN_NO_LEADER,
	JOIN_ID_IN_USE,
	/* Any other error of a node, or a limit. */
	JOIN_ERROR,
};

struct join_answer {
	enum join_outcome outcome;
	const char *why; /* explains an answer that is not what was asked for; never NULL */
	/* These come only with JOIN_OK: the node's cluster or 0, its peer address, and the members that it knows. */
	uint64_t cluster;
	uint64_t parent; /* as in a hello */
	struct bytes peer;
	size_t count;
	uint64_t incarnations[RAFT_MEMBERS_MAX];
	struct bytes peers[RAFT_MEMBERS_MAX];
};

/* HTTP addresses, without this node's own. */
struct join_list {
	char **addresses;
	size_t count;
};

/* It must outlive the replica. */
struct join_client {
	struct join_list join; /* [cluster] join */
	bool bootstrap; /* [cluster] bootstrap */
	bool repairs; /* the node joins its own cluster again, at the addresses in `repair` */
	struct join_list repair;
	uint64_t seed; /* for the random part of the pauses */
	/* Sends a request. The next one comes only after replica_on_join_answer(), which must be called in a later turn. */
	void (*ask)(void *arg, const char *address, enum join_request request);
	void *arg;
};

#endif
