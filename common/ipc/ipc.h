#ifndef COMMON_IPC_IPC_H
#define COMMON_IPC_IPC_H

#include <sys/types.h>

#include "common/err.h"
#include "common/os/loop.h"
#include "common/wire.h"

/*
 * Messages between the processes of one node. Supervisor and workers use a socketpair, HTTP workers and consensus
 * worker a byte stream of NNG; both have the same interface. ipc.def defines the messages, from which codecs and
 * handlers are generated.
 *
 * Messages that are sent during a turn of the loop leave together at its end, because a system call costs nearly the
 * same for one message or a hundred. If the kernel's buffer is full, they are kept here. ipc_waiting() tells how much
 * is kept, so that the sender can stop accepting work.
 *
 * A connection is a session. A message reaches this run of the peer or is lost: when the connection ends, waiting
 * messages are dropped, even if both processes go on and connect again.
 *
 * A request may be answered by a stream of answers (`more`). After the first one, answers are sent only as far as the
 * receiver has given credit in bytes, so a stream never takes more space than the receiver allows. It ends with an
 * answer without `more`, with CANCEL, or with the end of either process.
 *
 * Handlers are called in the loop and may send messages. They must not call ipc_close() on their own connection.
 */
enum ipc_role { IPC_SUPERVISOR, IPC_CONSENSUS, IPC_HTTP, IPC_BACKUP, IPC_STANDBY };

enum ipc_direction {
	IPC_SUPERVISOR_TO_WORKER,
	IPC_WORKER_TO_SUPERVISOR,
	IPC_HTTP_TO_CONSENSUS,
	IPC_CONSENSUS_TO_HTTP,
};

enum membership_state {
	MEMBERSHIP_ESTABLISHED, /* replica_is_established() */
	MEMBERSHIP_REMOVED,
	MEMBERSHIP_WAITS, /* for other members of etcd to be replaced, which may take days */
	MEMBERSHIP_PENDING, /* for the source of a takeover */
	MEMBERSHIP_IMPORTS, /* this node is the source, and needs a new consensus worker for that */
	MEMBERSHIP_FOLLOWS, /* it is a standby */
	MEMBERSHIP_PROMOTED, /* the standby's directory has a cluster, so a consensus worker must take its place */
};

enum request_kind {
	REQUEST_WRITE,
	REQUEST_READ,
	REQUEST_STATUS,
	REQUEST_PROBE, /* the status, but only when it is known whether reads are served */
	REQUEST_TRANSFER,
	REQUEST_CHANGE,
	REQUEST_BACKUP,
	REQUEST_WATCH, /* worker/replica/requests/watches/watch.h describes the answers */
	REQUEST_LOCK, /* worker/replica/requests/leases/waiters.h */
	REQUEST_INSPECT, /* the status, for admins only; unlike HOT, also on a node that is cut off */
	REQUEST_HOT, /* the status, for admins only; a MEASURE follows */
	REQUEST_PURGE, /* for admins only; worker/replica/requests/admin/purges.h */
	REQUEST_DEFRAGMENT /* a PURGE that is answered only at its end */
};

/* Why a JWT of etcd stands for no user, although its signature and its time are good. */
enum etcd_jwt_fault {
	ETCD_JWT_NO_FAULT,
	ETCD_JWT_REVISION_ZERO,
	ETCD_JWT_OLD_REVISION,
	ETCD_JWT_UNKNOWN_USER
};

/* Both ends remember this many results of ANSWER.shared, each in the slot of its number modulo this. */
#define IPC_SHARED_SLOTS 8

#define IPC_LOGIN_KEY_BYTES 40
#define IPC_LOGIN_KEYS_MAX 8

/* A key that signs the tokens of logins (docs/decisions/0082). */
struct ipc_login_key {
	uint64_t epoch; /* principals_login_epoch() */
	uint64_t turn; /* rises within an epoch when a member starts with another [access] login_key_file */
	uint64_t source; /* a hash of that file of its maker; 0: it had none */
	uint8_t secret[IPC_LOGIN_KEY_BYTES]; /* the time of its making, big endian, and then random bytes */
};

/* Explained in docs/use/HTTP.md. */
enum read_level { LEVEL_LINEARIZABLE, LEVEL_LEADER, LEVEL_STALE };

/* May a write that was answered with an error have taken effect? */
enum applied { APPLIED_NO, APPLIED_UNKNOWN };

/* The state after the last entry that a READ_LOG gets. */
struct ipc_log_end {
	uint64_t index, revision, wall_ms, tag, hash_high, hash_low;
};

#define WIRE_TABLE "common/ipc/ipc.def"
#define WIRE_PREFIX ipc
#include "common/wire_declare.h"

enum ipc_type {
#define MSG(NAME, name, direction, fields) IPC_##NAME,
#include "common/ipc/ipc.def"
#undef MSG
	IPC_TYPE_COUNT
};

/* Limits for the encoded fields of a message, over a socketpair and in a stream. A longer message is a bug of the
 * sender. */
#define IPC_PAIR_BYTES_MAX (128 * 1024 - 8)
#define IPC_STREAM_BYTES_MAX (64 * 1024 * 1024)

/* HOLDS is sent when one of its numbers has changed by this much. */
#define IPC_HOLDS_STEP ((uint64_t)64 * 1024)

/* The name of a message for the log ("request"); "?" for an unknown number. */
const char *ipc_type_name(unsigned type);

/* The handlers of a process, one for each message that it may receive. If a message arrives whose handler is NULL,
 * the connection ends as malformed. Borrowed fields are valid for the call. */
struct ipc_handlers {
#define MSG(NAME, name, direction, fields) void (*name)(void *arg, const struct ipc_##name *m);
#include "common/ipc/ipc.def"
#undef MSG
	/* For streams only: the peer has connected, and from now on messages reach it. Called again after each
	 * restart of the peer, with its new generation. The peer of a socketpair is there from the beginning. */
	void (*here)(void *arg, uint64_t generation);
	/* The peer has gone, or has sent a malformed message. Messages that were not answered are lost. A socketpair
	 * stays dead, and no handler is called after this; a stream waits for the next peer. */
	void (*gone)(void *arg);
	/* All waiting bytes have been sent, at the end of a turn or later. Not called when the peer has gone. The functions
	 * of loop_at_turn_end() may have run already, and no further turn need follow. These three handlers may be NULL. */
	void (*drained)(void *arg);
};

struct ipc;

/* Takes one end of a SOCK_SEQPACKET socketpair; ipc_close() closes it. `self` decides which messages may be sent and
 * received. Here and below, the handlers are borrowed until the connection is closed. */
struct ipc *ipc_open_pair(
    struct loop *l, int fd, enum ipc_role self, const struct ipc_handlers *handlers, void *arg);
/* Creates a socketpair for ipc_open_pair(): SOCK_SEQPACKET, CLOEXEC, non-blocking. */
enum err ipc_pair(int fds[2]);

/* The consensus worker's end for one HTTP worker. Listens at `path`, a socket file with mode 0600. A stale socket is
 * replaced. Errors: ERR_IN_USE (another process listens there), ERR_EXISTS (another kind of file), ERR_TOO_LARGE
 * (its name in the directory fits no address). Peers of other users are refused. */
enum err ipc_listen(struct ipc **out, struct loop *l, const char *path, uint64_t generation,
    const struct ipc_handlers *handlers, void *arg);
/* The HTTP worker's end. Connects without blocking, and reconnects by itself. */
enum err ipc_dial(struct ipc **out, struct loop *l, const char *path, uint64_t generation,
    const struct ipc_handlers *handlers, void *arg);

/* Accepts NULL. */
void ipc_close(struct ipc *i);

/* The bytes that were not sent yet. */
size_t ipc_waiting(const struct ipc *i);
/* Sends now what would be sent at the end of the turn; for use before _exit(). A stream may only begin to send. */
void ipc_flush(struct ipc *i);

/* ipc_send_NAME(i, &message) copies the message. If the peer is not connected, the message is dropped. */
#define MSG(NAME, name, direction, fields) void ipc_send_##name(struct ipc *i, const struct ipc_##name *m);
#include "common/ipc/ipc.def"
#undef MSG
/* Like ipc_send_request(), but the request waits for the next message of another function, for at most this time. */
void ipc_defer_request(struct ipc *i, const struct ipc_request *m, struct span longest);
/* Like ipc_send_answer(), but a large result crosses in shared memory if there is room (ipc_area.h). */
void ipc_send_any_answer(struct ipc *i, const struct ipc_answer *a);

/* Memory in which a result can be built, so that ipc_send_any_answer() need not copy it. It still has the bytes of earlier
 * results, so write all of it. Any thread may do that, until the result is sent. A loan may outlive its connection. */
struct ipc_loan {
	uint8_t *data;
	void (*end)(struct ipc_loan *loan); /* frees the loan; call it in the loop */
};
/* NULL: there is no such memory now. */
struct ipc_loan *ipc_lend(struct ipc *i, size_t size);

#endif
