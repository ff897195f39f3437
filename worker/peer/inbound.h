#ifndef WORKER_PEER_INBOUND_H
#define WORKER_PEER_INBOUND_H

#include "worker/peer/channel.h"
#include "worker/peer/context.h"

/* A connection on which this node receives: one that another node has dialed, or a reverse one. */
struct inbound {
	TAILQ_ENTRY(inbound) entry;
	struct peer *peer;
	struct channel *channel;
	struct peer_node *node; /* NULL before its hello is accepted, and once it is replaced */
	char *name; /* the id in its hello, for the log; NULL before that */
	uint64_t dialed; /* the incarnation to which it is a reverse connection; 0: it was accepted */
	bool outdated; /* it began before the last peer_protect() */
};

void inbound_open(struct peer *p);
/* Takes over a listening socket. */
void inbound_listen(struct peer *p, int fd, bool is_plain);
void inbound_close(struct peer *p);
/* Begins to accept connections. May be called again. */
void inbound_welcome(struct peer *p);
/* Ends all connections with an accepted hello, because this node has a new one. `why` is for the log. */
void inbound_dismiss(struct peer *p, const char *why);

#endif
