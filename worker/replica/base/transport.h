#ifndef WORKER_REPLICA_BASE_TRANSPORT_H
#define WORKER_REPLICA_BASE_TRANSPORT_H

#include "common/clock.h"
#include "common/rope.h"
#include "common/wire.h"
#include "worker/kv/format/feature.h"

/*
 * The network as a replica sees it. In a real node peer/ implements this interface with TCP connections, and in tests
 * the simulator does. Nodes are dialed by address and identified by incarnation, which they tell in their hello.
 *
 * Each node dials every other node. It sends on the connections that it dialed, and receives on those that it
 * accepted. Frames of one connection arrive whole, in order and at most once. Any frame may be lost with its
 * connection.
 */
#define WIRE_TABLE "worker/replica/base/transport.def"
#define WIRE_PREFIX peer
#include "common/wire_declare.h"

enum peer_type {
#define MSG(NAME, name, number, fields) PEER_##NAME = number,
#include "worker/replica/base/transport.def"
#undef MSG
};

/* "GONE" etc., for logs; static memory. NULL if this version does not know the type. */
const char *peer_type_name(enum peer_type type);

/* `members` of a JOIN from a takeover or a repair, whose list may be old. */
#define JOIN_ANY_MEMBERS 0

/* `damaged` of a hello. */
enum peer_damage {
	DAMAGE_NONE = 0,
	DAMAGE_ANY = 1,
	DAMAGE_STATE = 2, /* it keeps its log and its identity */
};

/* The receiver's answer about an image. */
enum image_state {
	IMAGE_UNDER_WAY = 0,
	IMAGE_DONE = 1,
	IMAGE_REFUSED = 2, /* the sender must start again */
};

/* Ends what is said about a peer that is refused for its `level`. */
#define PEER_TOO_OLD                                                                                         \
	"this version works only beside " VERSION_PREVIOUS                                                   \
	" or later: upgrade every member to " VERSION_PREVIOUS                                               \
	" first, or stop all members and start them all on this version"

/* Versions of the protocol. Version 1 counts only so that such a node is refused for its age, and is evidence of its cluster. */
#define PEER_VERSION_LEAST 1
#define PEER_VERSION_MOST 2

/* A frame is a u8 of enum peer_type, followed by its message. Without large values, nodes send at most this much. */
#define PEER_FRAME_BYTES_MAX (8 * 1024 * 1024)
/* Frames with large values are longer. Also, the log of a single node of an earlier version may contain operations of
 * up to 16 MiB, which a node that is added later must receive. */
#define PEER_FRAME_BYTES_TAKEN (21 * 1024 * 1024)
/* Of a node's id, of each of its addresses, and of its build. Options and HTTP requests allow less. */
#define PEER_TEXT_BYTES_MAX 512

/*
 * Frames of one class keep their order; those of different classes may overtake each other. So urgent frames never
 * wait for bulk data, and log entries wait only briefly.
 */
enum traffic_class {
	CLASS_URGENT, /* small frames that elections, reads and membership depend on */
	CLASS_ENTRIES, /* the log */
	CLASS_BULK, /* forwarded requests, their answers, and images */
	CLASS_COUNT
};
enum traffic_class traffic_class(struct bytes frame);

struct transport {
	const struct transport_ops *ops;
	struct instant etcd_called; /* when a member of etcd last called in its own protocol; {0}: never */
};

struct transport_ops {
	void (*set_hello)(struct transport *, const struct peer_hello *);
	void (*set_peers)(struct transport *, const struct bytes *addresses, size_t count);
	bool (*send)(struct transport *, uint64_t incarnation, struct rope frame);
	size_t (*unsent)(struct transport *, uint64_t incarnation);
};

/* Sets the hello that this node says from now on; copies. If the cluster in it has changed, all connections are
 * closed and dialed again, so that every node hears it. */
void transport_set_hello(struct transport *t, const struct peer_hello *hello);
/* Keeps a connection to each of these addresses (host:port), and closes all others. Retries with back-off. Copies. */
void transport_set_peers(struct transport *t, const struct bytes *addresses, size_t count);
/* Queues a frame on the dialed connection to the node with this incarnation. Copies its text, and takes references of its
 * loans. Returns false and does nothing if there is no connection, or the queue of the frame's class is full. Answers (TELL)
 * are always queued: whoever produces them must check transport_unsent() first. */
bool transport_send(struct transport *t, uint64_t incarnation, struct rope frame);
/* The bytes of CLASS_BULK that are queued for this node. When they have been sent, a turn of the loop follows. */
size_t transport_unsent(struct transport *t, uint64_t incarnation);

#endif
