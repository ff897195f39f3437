#ifndef TESTS_COMMON_PEER_NET_H
#define TESTS_COMMON_PEER_NET_H

#include "worker/peer/peer.h"

/*
 * Several nodes of worker/peer in one loop, on real sockets of 127.0.0.1. When the event that the test waits for
 * occurs, the loop ends. If it never occurs, a timeout fails the test.
 */
#define MEMBERS_MOST 3

struct member {
	struct transport *transport; /* NULL: closed */
	char address[32];
	struct peer_hello hello;
	/* What the node was told so far: */
	unsigned accepted, dialed, lost, unreachable, refused, strangers;
	char unanswered[160]; /* why the last dialed address had no node */
	bool is_at_claim; /* the last node that it reached claims the address at which it was dialed */
	struct peer_hello last_hello; /* without its texts */
	struct buf frames; /* the payloads, one after the other */
	unsigned frame_count;
	uint64_t frame_from;
	bool renews; /* sets another cluster id when it is next told of a hello */
	/* It says of another life that this is what that one has forgotten; 0: nothing. */
	uint64_t forgot_term;
	uint64_t judged; /* the last run of a node that it was asked about */
	enum hello_verdict identifies; /* what it says about the identity of any node */
	unsigned hellos; /* how often it has said that */
	bool dials_plain; /* as if every address had an http:// URL */
	unsigned calls; /* the number of events */
};

extern struct net {
	struct loop *loop;
	struct loop_timer *guard;
	struct member members[MEMBERS_MOST];
	bool (*wanted)(void);
} net;

#define A (&net.members[0])
#define B (&net.members[1])
#define C (&net.members[2])

/* For cmocka. */
int net_setup(void **state);
int net_teardown(void **state);

/* Runs the loop until the condition is true. */
void net_await(bool (*wanted)(void));
/* Runs the loop for some time, in which nothing should happen. */
void net_turn_for(int64_t ms);

/* Returns a listening socket on a free port. */
int net_listen(void);
/* Options with short retry times. */
struct peer_options net_quick(void);
/* Opens node n on the socket, with incarnation 100 + n, cluster 7 and start 1. It has not sent anything yet. */
struct member *net_open_on(size_t n, int fd, const struct peer_options *o);
struct member *net_open(size_t n);
void net_close(struct member *m);

void net_dial(struct member *from, const struct member *to);
void net_speak(struct member *m);
bool net_send(struct member *from, const struct member *to, const char *text);

#endif
