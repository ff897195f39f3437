#ifndef WORKER_PEER_PEER_NODE_H
#define WORKER_PEER_PEER_NODE_H

#include "worker/peer/context.h"
#include "worker/peer/hello.h"

/* An incarnation of another node that said hello. It is kept after its connections have ended, for hello_check().
 * When there are too many, one without connections is removed. */
struct peer_node {
	TAILQ_ENTRY(peer_node) entry;
	uint64_t incarnation;
	struct hello_known known;
	bool reached; /* this node has dialed its latest process successfully */
	struct instant unanswered_since; /* of the first frame to it since its last one; 0: none */
	bool is_silent; /* that was long ago */
	struct inbound *inbound; /* the connection that it dialed, or NULL */
	struct outbound *outbound; /* the connection that this node dialed, or NULL */
	struct log_limit refusals; /* limits log lines about it */
};

/* Decides whether to accept the node that sent this hello, and logs a refusal. Sets *reply to this node's hello for
 * it, which borrows from `p`. `dialer` is NULL if the other node has dialed. */
enum hello_verdict peer_node_judge(struct peer *p, const struct peer_hello *hello, const struct channel *c,
    const struct outbound *dialer, struct peer_hello *reply);
/* Records an accepted hello, and ends the connections of an earlier life of the node. */
struct peer_node *peer_node_learn(struct peer *p, const struct peer_hello *hello);
/* Returns NULL if it is not known. */
struct peer_node *peer_node_find(struct peer *p, uint64_t incarnation);
void peer_nodes_free(struct peer *p);

#endif
