#ifndef WORKER_API_ETCD_RPC_TRANSPORT_H
#define WORKER_API_ETCD_RPC_TRANSPORT_H

#include "common/format/grpc_wire.h"
#include "worker/api/etcd/rpc/grpc.h"

/* How the messages and the status of a call travel over HTTP. The functions do what those of grpc.h promise.
 * grpc_begin_message() leaves GRPC_PREFIX_BYTES of room in any transport. */

struct grpc_transport {
	const char *hasleader; /* the name of the header with that metadata */
	bool encodes; /* a message costs more than a copy, so a large one should go in parts */
	bool (*read_request)(struct call *c, struct bytes body, struct bytes *message);
	bool (*read_message)(struct call *c, struct bytes *input, size_t most, struct bytes *message);
	void (*end_message)(struct call *c, size_t start, const ProtobufCMessageDescriptor *type);
	void (*begin_parts)(struct call *c, const ProtobufCMessageDescriptor *type, uint64_t size);
	size_t (*put_part)(struct call *c, struct buf *all, size_t from);
	void (*fail)(struct call *c); /* the call finishes with an error; may be NULL */
	void (*head)(struct call *c, struct response *out);
	void (*trailers)(struct call *c, struct buf *out); /* may be NULL */
};

const struct grpc_transport *grpc_transport_of(const struct call *c);

/* The HTTP status under which the metrics count a call. */
int grpc_counted_status(enum grpc_code code);
/* Like etcd_fail(), for a message that is too large. */
enum grpc_code grpc_fail_for_size(struct buf *why, size_t size, size_t most);

/* framing.c: gRPC itself. */
extern const struct grpc_transport framing_transport;
/* For struct dialect. */
int framing_refuse(
    const struct request *q, const struct limits *limits, enum err e, struct bytes why, struct response *out);

/* gateway.c: JSON over any version of HTTP. */
extern const struct grpc_transport gateway_transport;
/* For struct dialect. */
int gateway_refuse(
    const struct request *q, const struct limits *limits, enum err e, struct bytes why, struct response *out);
struct bytes gateway_path(struct bytes path);

#endif
