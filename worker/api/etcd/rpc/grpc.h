#ifndef WORKER_API_ETCD_RPC_GRPC_H
#define WORKER_API_ETCD_RPC_GRPC_H

#include "common/threshold.h"
#include "common/text/json_scan.h"
#include "worker/api/etcd/rpc/error.h"
#include "worker/api/etcd/rpc/proto.h"

/* What all calls of etcd's API share: the metadata of the request, messages in protobuf's encoding, and the status at the end. A
 * method does not see whether they travel by gRPC itself or through the JSON gateway (transport.h). Where gRPC leaves a text open,
 * it is the one that etcd's server has. */

/* The largest request, as in etcd. */
static inline size_t grpc_message_bytes_max(const struct limits *limits)
{
	return limits->etcd_write_bytes + (size_t)512 * 1024;
}

/* The gateway encodes about this many bytes of a response in one turn. */
#define GRPC_PART_BYTES threshold((size_t)256 * 1024, 128)

/* The data of a route (method.def). */
struct grpc_method {
	bool streams; /* it has any number of responses */
	const struct unary *unary; /* these two only for etcd_unary_call */
	const ProtobufCMessageDescriptor *response;
};

/* The first member of whatever call.data points to. */
struct grpc_call {
	struct instant deadline;
	bool needs_leader; /* it has the metadata hasleader */
	enum grpc_code code;
	struct buf why; /* the text of a failure */
	const ProtobufCMessageDescriptor *request_type;
	bool in_parts; /* after grpc_begin_parts() */

	/* For the transports: */
	struct json_encoder *encoder; /* of that message; owned */
	bool names_proto; /* its content type has the suffix +proto */
	bool gzip; /* its messages may be compressed */
	bool has_received, has_sent; /* at least one message */
	bool is_put_off; /* the next message of its stream is costly, and was not read */
	bool has_turn; /* it may read that message now */
	struct json_scan scan; /* of a message that is not whole yet */
	struct buf decoded; /* the last message that was read; it may be freed after its use */
};

/* Allocates call.data, of this size, and reads the metadata. Returns false if the call has failed. */
bool grpc_begin(struct call *c, const struct request *q, size_t size);
/* Finishes the call. The text of a failure is in grpc_why(). */
void grpc_finish(struct call *c, enum grpc_code code);
struct buf *grpc_why(const struct call *c);

/* Starts a flight for env->operation, within the deadline of the call. */
uint64_t grpc_ask(struct call *c, void *tag);
/* Finishes the call and returns true if its deadline has passed. */
bool grpc_expire(struct call *c);

/* Reads the only message of a request, and borrows it until begin() returns. Returns false if the call has failed. */
bool grpc_read_request(
    struct call *c, const struct request *q, const ProtobufCMessageDescriptor *type, struct bytes *message);
/* Removes a message of a stream from `input`, of at most `most` bytes, and borrows it until the next one. Returns false if there is no
 * whole one, or if the call has failed. */
bool grpc_read_message(struct call *c, struct bytes *input, size_t most, struct bytes *message);

/* Appends a message to the body. */
void grpc_put_message(struct call *c, const ProtobufCMessage *message);
/* The same for one that is packed in parts, which go to call.out in between. The first function returns `start`. */
size_t grpc_begin_message(struct call *c);
void grpc_end_message(struct call *c, size_t start, const ProtobufCMessageDescriptor *type);
/* Begins the only message of a response, which leaves before it is complete. If the call fails, the client gets an incomplete one. */
void grpc_begin_parts(struct call *c, const ProtobufCMessageDescriptor *type, uint64_t size);
/* Appends some bytes of `all` to that message, beginning at `from`, and returns their number. json_encoder_put() says where they may
 * be cut. If it takes the whole buffer, that may be empty afterwards. */
size_t grpc_put_part(struct call *c, struct buf *all, size_t from);

static inline Etcd__Header grpc_header(const struct call *c, uint64_t revision)
{
	return proto_header(&c->env->node, revision);
}

/* For struct call_ops. grpc_end() frees call.data. */
void grpc_render_head(struct call *c, struct response *out);
void grpc_render_trailers(struct call *c, struct buf *out);
void grpc_end(struct call *c);

/* The name of a code as Go prints it, such as "PermissionDenied". Static memory. */
const char *grpc_code_name(enum grpc_code code);

#endif
