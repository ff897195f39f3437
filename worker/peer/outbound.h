#ifndef WORKER_PEER_OUTBOUND_H
#define WORKER_PEER_OUTBOUND_H

#include "worker/peer/channel.h"
#include "worker/peer/context.h"
#include "worker/peer/route.h"

/* An address to which this node keeps a connection. */
struct outbound {
	TAILQ_ENTRY(outbound) entry;
	struct peer *peer;
	char *address;
	struct route routes[PEER_ROUTES_MOST];
	struct route *route; /* the one that is being dialed; NULL before the first */
	size_t route_number, route_count;
	bool allows_plain; /* as in struct peer_routes */
	bool failed_over_tls[PEER_ROUTES_MOST]; /* the last attempt on each route */
	bool is_unanswered; /* an attempt has failed in any way since the node last called or answered */
	size_t next; /* index of the address of that route to dial next */
	bool awaits_lookup; /* the pause ends with the answer for that route */
	struct address to; /* the one that was dialed last */
	struct channel *channel; /* NULL: not connected */
	unsigned dial_checks; /* how often the present attempt has been found unfinished */
	bool is_under_review; /* `again` is set for the present connection */
	bool reversed; /* the other node has dialed it */
	bool far_reverses; /* as the hello on it says */
	bool greeted; /* this node has said hello on it */
	bool refused; /* this node refused the other one, and has logged that */
	bool retired; /* outbound_retire() has ended the connection */
	bool outdated; /* the connection began before the last peer_protect() */
	char *tls_problem; /* why optional TLS has just failed, so that this attempt is plain; else NULL */
	bool removed; /* the address is no longer needed: free this when the connection ends */
	struct peer_node *node; /* NULL before its hello is accepted, and once it is replaced */
	uint64_t incarnation; /* of the node that last answered at this address; 0: none */
	char *name; /* the id of that node, for the log; NULL: none */
	char *claim; /* the peer address in its hello; NULL: none */
	bool is_preferred; /* to any other address that leads to that node */
	uint64_t boot; /* in that hello; 0: no longer known */
	struct instant up_since;
	struct span retry; /* the next pause before dialing */
	struct loop_timer
	    *again; /* dials when the pause is over; while there is a channel, looks the name up again */
	struct log_limit changes; /* limits log lines about this address */
	char *lost; /* why the last connection ended; NULL: it was logged, or the node is back */
	uint64_t start; /* the start number in its last hello */
	char *complaints[PEER_ROUTES_MOST]; /* the last logged reason why each route fails; NULL: none */
};

/* Dials in the next turn if this node has a hello, otherwise as soon as it has one. */
struct outbound *outbound_new(struct peer *p, struct bytes address);
/* Closes the connection at once, without events. */
void outbound_free(struct outbound *l);
/* Ends the connection and frees the struct in a later turn. */
void outbound_remove(struct outbound *l);
/* Dials without waiting for the end of the pause, because the node is likely to answer. */
void outbound_nudge(struct outbound *l);
/* A node that is not reached claims this address, so the nodes that have answered there before may be gone. */
void outbound_forget_answers(struct outbound *l);
/* The members may have changed. Unless the connection leads to the address's own member, the search for that goes on. */
void outbound_review(struct outbound *l);
/* A frame was queued on the connection. If the node stays silent, its name is looked up, because it may have a successor. */
void outbound_note_sent(struct outbound *l);
/* Ends the connection, which must exist, for a reason of this node's own, and dials again. `why` is for the log. */
void outbound_retire(struct outbound *l, const char *why);
/* Ends a connection that has carried an outdated hello, and dials again. `why` is for the log. */
void outbound_renew(struct outbound *l, const char *why);

/* The address for which a caller with this hello may offer a reverse connection, or NULL. */
struct outbound *outbound_find_shut_out(
    struct peer *p, const struct channel *c, const struct peer_hello *hello);
/* Takes over that connection, on which this node has accepted the hello and answered it. */
void outbound_take_reverse(
    struct outbound *l, struct channel *c, const struct peer_hello *hello, bool outdated);
/* Is it connected to a node that has not dialed this one, and may get a reverse connection? */
bool outbound_needs_reverse(const struct outbound *l);
/* The options of its present attempt. */
struct channel_options outbound_channel_options(const struct outbound *l);
/* Has a reverse connection dialed soon, unless the other node has dialed this one by then. Accepts NULL. */
void outbound_expect_call(struct outbound *l);

#endif
