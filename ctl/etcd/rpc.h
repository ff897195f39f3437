#ifndef CTL_ETCD_RPC_H
#define CTL_ETCD_RPC_H

#include "ctl/etcd/connection.h"
#include "ctl/etcd/pieces.h"

/*
 * A client of gRPC. Hides nghttp2. It reads from the network only while its caller waits for an answer, so the server cannot send
 * faster than the caller takes. libcurl would hide more, but that of Debian 12 cannot use a connection without TLS twice.
 */

/* The codes of gRPC that matter here. A lost connection is RPC_UNAVAILABLE. */
enum rpc_code {
	RPC_OK = 0,
	RPC_CANCELLED = 1,
	RPC_UNKNOWN = 2,
	RPC_DEADLINE_EXCEEDED = 4,
	RPC_PERMISSION_DENIED = 7,
	RPC_RESOURCE_EXHAUSTED = 8,
	RPC_INTERNAL = 13,
	RPC_UNAVAILABLE = 14,
	RPC_DATA_LOSS = 15,
	RPC_UNAUTHENTICATED = 16,
};

/* One connection, for any number of calls at a time. */
struct rpc_channel;
/* As connection_open(). Borrows the endpoint. */
struct rpc_channel *rpc_channel_open(const struct endpoint *e, struct span limit, struct buf *why);
/* Ends its calls, which must still be freed. Accepts NULL. */
void rpc_channel_close(struct rpc_channel *c);

struct rpc;
/* Sends one request. A stream has any number of responses, and its end always counts as a failure. An empty token is left out. */
struct rpc *rpc_start(
    struct rpc_channel *c, const char *path, bool stream, struct bytes token, struct bytes request);
/* Accepts NULL, and a call that is under way. */
void rpc_free(struct rpc *r);

enum rpc_result { RPC_PIECE, RPC_SILENT, RPC_ENDED };
/* Waits for the next piece, until the call has been silent for this time. The piece is valid until the channel is used again. */
enum rpc_result rpc_read(struct rpc *r, struct span silence, struct piece *out);

/* How the call has ended. RPC_OK means that there was exactly one whole response. The text is borrowed. */
uint64_t rpc_status(const struct rpc *r);
const char *rpc_why(struct rpc *r);

#endif
