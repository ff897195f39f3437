#ifndef WORKER_PEER_HELLO_H
#define WORKER_PEER_HELLO_H

#include "worker/replica/base/transport.h"

/*
 * Decides which nodes may talk to each other. The decision depends only on the two hellos and on earlier hellos of
 * the same incarnation.
 */
enum hello_verdict {
	HELLO_WELCOME,
	HELLO_MALFORMED, /* it has no incarnation, no id, or a field beyond its limits */
	HELLO_VERSION, /* the nodes have no protocol version in common */
	HELLO_FOREIGN, /* the nodes belong to different clusters */
	HELLO_TOO_OLD, /* its program is older than the previous release */
	HELLO_SELF, /* this process has dialed its own address */
	HELLO_OLD, /* a process with a later start is known: the data directory was copied */
	HELLO_RIVAL, /* it claims a later start than the process that this node has dialed */
	HELLO_FORGOT, /* its log lacks acknowledged entries: its disk was set back to an earlier copy */
	HELLO_COPY, /* another process has the same start: the data directory was copied */
	/* The node is not who it claims to be. hello_check() cannot know that; identify() in struct peer_events does. */
	HELLO_IMPOSTOR, /* its incarnation is that of a member with another id */
	HELLO_UNNAMED, /* its certificate has no accepted name */
	HELLO_UNRESOLVED, /* or none so far (worker/peer/caller_names.h) */
	HELLO_DIVERTED, /* the connection was meant for another member */
};

/* The latest process of an incarnation that said hello; zeros if there was none. A node raises and syncs its start
 * number before its first hello. So two processes with the same start number run on two copies of a data directory,
 * even if the first has ended. */
struct hello_known {
	uint64_t start, boot;
	/* The process before that one, if this node had dialed it. It is accepted again once the later process has no
	 * connection, because anybody can send a hello with a later start. A copy of its directory has another boot
	 * number. */
	uint64_t before_start, before_boot;
	bool lives; /* this node has a dialed connection to it */
	bool connected; /* it has a connection to this node */
};

enum hello_verdict hello_check(
    const struct peer_hello *mine, const struct peer_hello *theirs, struct hello_known known);

/* Does the hello begin another life of the node, so that the end of its log must be compared with earlier
 * acknowledgements? A process that reconnects does not begin one. A process refused with HELLO_OLD or HELLO_COPY does
 * so only while its incarnation has no connection. */
bool hello_is_other_life(enum hello_verdict v, const struct peer_hello *theirs, struct hello_known known);

/* The reason for a refusal, completing a sentence that begins with the refused node. Static memory. */
const char *hello_verdict_text(enum hello_verdict v);

/* Does this node answer the refused one with its hello? It does if the other side can find the reason from that
 * hello. A process on a copied directory can't, and gets no answer. One that is too old can't either, but must learn of the cluster. */
bool hello_verdict_shared(enum hello_verdict v);

/* Does this verdict mean that the hello says nothing about who is at the address? */
bool hello_verdict_disbelieves(enum hello_verdict v);

#endif
