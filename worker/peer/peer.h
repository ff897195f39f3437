#ifndef WORKER_PEER_PEER_H
#define WORKER_PEER_PEER_H

#include "common/err.h"
#include "common/os/loop.h"
#include "common/net/names.h"
#include "worker/replica/base/transport.h"
#include "worker/peer/hello.h"
#include "worker/tls/tls_stream.h"

/*
 * The transport between real nodes: TCP, with or without TLS. Each node dials every other one. It sends on the
 * connections that it dialed, and receives on those that it accepted.
 *
 * Both ends begin with a hello, the dialer first. A node refuses connections
 * for the reasons in hello.h, and closes a connection at the first invalid byte. It dials again when a dialed
 * connection ends. A name is looked up and dialed again until its own member answers there (docs/decisions/0095).
 * If several addresses lead to one node, the connection ends up at the one that its hello claims, unless it has peer URLs.
 *
 * A firewall, or certificates that are changed node by node, may let only one of two nodes dial the other. That one then dials a
 * second, reverse connection, on which it receives. The other node takes it in place of a dialed one, but only for an address
 * at which its own calls fail (docs/decisions/0026). The events do not tell the two kinds apart.
 *
 * Everything happens on the loop's thread. The functions of struct transport never call back: if set_hello() or
 * set_peers() ends a connection, the event comes in a later turn. Frames sent during a turn leave at its end, after
 * the calls of loop_at_turn_end().
 */

/* What this node knows about a connection without believing its hello. Borrowed. */
struct peer_evidence {
	const char *dialed; /* the address; NULL: the other node has dialed */
	bool authentic; /* the other node has the secret, or a certificate of a trusted authority */
	struct x509_st *certificate; /* or NULL */
	const char *from; /* the far end of the connection, IP:PORT */
	const char *route; /* with `dialed`: the one of its routes that was taken */
	bool is_resolved; /* the resolver ties a name of the caller's certificate to its address */
};

/* The addresses at which one node may answer. They are dialed in turn, until one leads to it. */
#define PEER_ROUTES_MOST 16
#define PEER_ROUTE_BYTES 272
struct peer_routes {
	char list[PEER_ROUTES_MOST][PEER_ROUTE_BYTES];
	/* Dial this route in plain text where TLS has just failed. */
	bool allows_plain[PEER_ROUTES_MOST];
	size_t count;
};

/* How the node that has answered at an address relates to the member that is listed there. */
enum peer_fit {
	FIT_MEMBER, /* it is that member */
	FIT_POSSIBLE, /* no member is listed there, or it has that member's id or claims the address */
	FIT_STRANGER, /* nothing suggests that it is that member, or it was removed */
	FIT_OTHER_MEMBER, /* it is listed at another address. A name that leads to it counts as diverted */
};

struct peer_events {
	/* Fills `out` with the routes to an address of set_peers(). False, or NULL: the address is its only route. All other events
	 * name that address, whichever route was taken. */
	bool (*routes)(void *arg, struct bytes address, struct peer_routes *out);
	/* Must a plain listener accept plain text now, although this node has TLS? */
	bool (*needs_plain)(void *arg);
	/* Is the node who its hello says? Returns HELLO_WELCOME or the reason for a refusal. Comes before any other event
	 * about that hello. */
	enum hello_verdict (*identify)(
	    void *arg, const struct peer_hello *hello, const struct peer_evidence *e);
	/* Only the incarnation, the id and the peer address of the hello count. Asked again after each set_peers(). */
	enum peer_fit (*fit)(void *arg, const struct peer_hello *hello, struct bytes dialed);
	/* This node has accepted the hello of another one. `dialed` is the address if this node dialed, else NULL.
	 * Both are borrowed for the call. If the connection replaces another in the same direction, the end of that
	 * one is reported first. */
	void (*hello)(void *arg, const struct peer_hello *hello, const struct bytes *dialed);
	/* The node was restarted since its last hello. Return true to refuse it because its disk was set back to an
	 * earlier copy. `reply` is this node's hello, sent if the other node dialed; add the reason to it. */
	bool (*forgot)(void *arg, const struct peer_hello *hello, struct peer_hello *reply);
	/* This node refuses a node that it has dialed. `why` completes a sentence that begins with the refused
	 * node. */
	void (*refused)(void *arg, const struct bytes *dialed, const char *why);
	/* No node answered at this address; it will be dialed again. `why` completes "cannot be reached: ".
	 * Borrowed. */
	void (*unanswered)(void *arg, const struct bytes *dialed, const char *why);
	/* This node refused a node of another cluster. `dialed` as above. */
	void (*other_cluster)(void *arg, const struct peer_hello *hello, const struct bytes *dialed);
	/* This node refused a node that is too old. `dialed` as above. May be NULL. */
	void (*too_old)(void *arg, const struct peer_hello *hello, const struct bytes *dialed);
	/* Appends `roll` of the hello with which this node greets a dialed one now. May be NULL. */
	void (*roll)(void *arg, struct buf *out);
	/* A frame from this incarnation, on the connection that it dialed; borrowed for the call. */
	void (*frame)(void *arg, uint64_t incarnation, struct bytes frame);
	void (*lost)(void *arg, uint64_t incarnation); /* its connection to this node ended */
	void (*cannot_reach)(void *arg, uint64_t incarnation); /* this node's connection to it ended */
};

struct peer_options {
	struct span hello; /* the time limit for connecting and for receiving the hello */
	struct span retry_least, retry_most; /* the pause before dialing again: doubles, +-20 % */
	size_t queue_bytes_max; /* the limit of each queue of a connection */
	uint64_t seed; /* for the random part of the pauses */
	bool is_plain; /* the first listener is a plain one */
	bool reverses; /* dial and take reverse connections */
	/* Dial and take none with TLS. A call may have failed because this node has barred one of the far end's two certificates. */
	bool bars_certificates;
	const char
	    *rejection_note; /* follows the log line about a caller that has failed over TLS; may be NULL */
	struct address
	    source; /* dial from this address where that is possible; of size 0: the kernel chooses */
};

/* 3 s, 10 ms, 1 s, 16 MiB, seed 0. */
struct peer_options peer_options_preset(void);

/* Binds and listens, but does not accept yet. Returns 0 or an errno. */
int peer_listen(const struct address *a, int *out);

/* Takes over the listening socket. Nothing is accepted or dialed until the first set_hello(). The events and `arg`
 * must stay valid. */
struct transport *peer_open(
    struct loop *l, int listener, const struct peer_options *o, const struct peer_events *events, void *arg);

/* Takes over a further listening socket. */
void peer_add_listener(struct transport *t, int listener, bool is_plain);

/* New connections use these TLS settings, or plain text if `tls` is NULL. Takes over the reference. If TLS is
 * `optional`, this node accepts plain connections too, and dials in plain text where TLS has just failed.
 *
 * All existing connections end within about a second, one after the other, and are dialed again. So none outlives the
 * secret or authority that it rests on. */
void peer_protect(struct transport *t, struct tls *tls, bool optional);

/* The connections with an accepted hello, in both directions. */
struct peer_connections {
	size_t plain, tls;
};
struct peer_connections peer_connections(struct transport *t);

/* Closes all connections without events. Accepts NULL. */
void peer_close(struct transport *t);

#endif
