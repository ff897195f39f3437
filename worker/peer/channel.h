#ifndef WORKER_PEER_CHANNEL_H
#define WORKER_PEER_CHANNEL_H

#include "common/net/addr.h"
#include "common/os/loop.h"
#include "common/net/names.h"
#include "worker/replica/base/transport.h"
#include "worker/tls/handshakes.h"

/*
 * One connection between two nodes, dialed or accepted. After the TLS handshake, if any, it exchanges magic and hello,
 * carries frames, and reports its end. The owner decides which nodes to accept, and handles the frames.
 *
 * Each traffic class has a queue (enum traffic_class). Urgent frames go first. While log entries and bulk frames both
 * wait, log entries get four fifths of the bytes. Long frames go in pieces, so an
 * urgent frame waits for one piece at most. The kernel has only one queue, so it gets little data at a time.
 *
 * The channel does not use libevent's bufferevent, which reads 4 KiB a turn and writes only in the next turn. Both
 * would add to the latency of every replicated write.
 */
struct channel;

struct channel_events {
	/* A dialed connection is established: call channel_greet() now. NULL for accepted connections. */
	void (*connected)(void *arg, struct channel *c);
	/* The far end said hello; borrowed for the call. The owner accepts it, or calls channel_fail(). */
	void (*hello)(void *arg, struct channel *c, const struct peer_hello *hello);
	/* A frame after the hello, borrowed for the call. NULL: the far end may not send any. */
	void (*frame)(void *arg, struct channel *c, struct bytes frame);
	/* The connection has ended: call channel_close() now. Comes once, from the loop, and never from within a
	 * function of this header. */
	void (*over)(void *arg, struct channel *c);
};

struct channel_options {
	struct span timeout; /* for connecting, the handshake and the hello together */
	struct tls *tls; /* NULL: plain text. The channel takes a reference */
	struct handshakes *handshakes; /* with `tls`; must outlive the channel */
	bool accepts_plain; /* with `tls`: an accepted connection may do without it */
	struct address source; /* as in struct peer_options */
	struct addr named; /* the address to dial, before its lookup */
};

/* Takes over the connected socket. */
struct channel *channel_accepted(
    struct loop *l, int fd, const struct channel_options *o, const struct channel_events *events, void *arg);
struct channel *channel_dial(struct loop *l, const struct address *to, const struct channel_options *o,
    const struct channel_events *events, void *arg);
/* Gives the channel another owner. Also from within the event `hello`. */
void channel_hand_over(struct channel *c, const struct channel_events *events, void *arg);
/* Closes at once and without events. Unsent frames are lost. Accepts NULL. */
void channel_close(struct channel *c);

/* Sends magic and hello. */
void channel_greet(struct channel *c, const struct peer_hello *hello);
/* Queues the frame, as send_queues_put() does. Returns false and does nothing if more than `queue_most` bytes would then wait in its
 * class, or if the connection has ended. An empty queue accepts a frame of any length. */
bool channel_send(struct channel *c, struct rope frame, size_t queue_most);
/* The bytes of this class that wait in the queue. */
size_t channel_unsent(const struct channel *c, enum traffic_class class);
/* Writes queued frames until the kernel's buffer is full. The rest follows without another call. */
void channel_flush(struct channel *c);

/* The bytes that all channels of this process have read and written. */
struct channel_traffic {
	uint64_t received, sent;
	uint64_t changes; /* rises whenever a connection advances or ends */
};
struct channel_traffic channel_traffic(void);

/* Ends the connection. No more frames are delivered, and `over` follows in the next turn. The first reason is
 * kept. */
void channel_fail(struct channel *c, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Why the connection ended; valid until channel_close(). */
const char *channel_reason(const struct channel *c);
/* Has anything accepted the connection, whatever came of it? */
bool channel_was_connected(const struct channel *c);
/* For `over`: was its time up before the hello had arrived? */
bool channel_has_timed_out(const struct channel *c);
/* For `over`: did the far end accept the connection, and end it before a byte had arrived? */
bool channel_was_hung_up(const struct channel *c);
/* Has it ended because the far end spoke the peer protocol of etcd? */
bool channel_is_from_etcd(const struct channel *c);
/* For a connection that has ended without an accepted hello: was it made, and has either end wanted TLS? Not if its time was over. */
bool channel_failed_over_tls(const struct channel *c);
/* Is a TLS handshake complete? */
bool channel_is_protected(const struct channel *c);
/* The far end's verified certificate, or NULL; after its hello. Valid until channel_close(). */
struct x509_st *channel_certificate(const struct channel *c);
/* The far end's address, for log lines; valid until channel_close(). */
const char *channel_far(const struct channel *c);

#endif
