#ifndef WORKER_PEER_CONTEXT_H
#define WORKER_PEER_CONTEXT_H

#include <sys/queue.h>

#include "common/report/log_limit.h"
#include "common/random.h"
#include "worker/peer/channel.h"
#include "worker/peer/peer.h"

/* The TCP transport, as its files share it. peer.c implements the interface (peer.h). inbound.c has the connections
 * that this node accepts, outbound.c those that it dials, and peer_node.c the nodes at the far ends. */
struct peer {
	struct transport transport;
	struct loop *loop;
	struct peer_options options;
	const struct peer_events *events;
	void *arg;
	struct names *names;
	struct caller_names *caller_names;
	struct loop_batch *flush;
	struct random random;
	/* Callers with a hello, callers without one, and nodes that this one has dialed. So no kind silences another. */
	struct log_limit refusals, strays, refused_answers;

	struct channel_options channel; /* for new connections; owns `tls` and `handshakes` */
	struct loop_timer *renew; /* ends the next connection with outdated protection */
	struct span renew_pause;

	bool spoken; /* `hello` was set */
	struct peer_hello hello; /* borrows from hello_bytes */
	struct buf hello_bytes;

	SLIST_HEAD(, peer_listener) listeners;
	struct loop_timer *accept_again; /* ends the pause after the process ran out of descriptors */
	struct loop_timer *dial_reverse; /* set while a reverse connection may be needed */
	TAILQ_HEAD(, inbound) inbound;
	size_t inbound_count;
	TAILQ_HEAD(, outbound) outbound;
	TAILQ_HEAD(, peer_node) nodes;
	size_t node_count;
};

#endif
