#ifndef WORKER_API_ETCD_GRPC_H
#define WORKER_API_ETCD_GRPC_H

#include "worker/api/call.h"
#include "worker/api/etcd/error.h"
#include "worker/api/etcd/proto.h"

/* What all calls of gRPC share: the metadata of the request, the framing of messages, and the status at the end. Where gRPC leaves
 * a text open, it is the one that etcd's server has. */

/* Before each message: whether it is compressed, and its size. */
#define GRPC_PREFIX_BYTES 5
/* The largest request, as in etcd. */
#define GRPC_MESSAGE_BYTES_MAX ((size_t)2 * 1024 * 1024)

/* The first member of whatever call.data points to. */
struct grpc_call {
	struct instant deadline;
	bool needs_leader; /* it has the metadata hasleader */
	bool names_proto; /* its content type has the suffix +proto */
	enum grpc_code code;
	struct buf why; /* the text of a failure */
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
/* Returns how many bytes the call may hold, given what the others do. */
size_t grpc_room(const struct call *c);

/* Takes a message of at most `most` bytes off `input`, and borrows it. Returns false if there is no whole one, or if the call has
 * failed. */
bool grpc_take_message(struct call *c, struct bytes *input, size_t most, struct bytes *message);
/* Appends a message with its prefix to the body. */
void grpc_put_message(struct call *c, const ProtobufCMessage *message);
/* Fills in the prefix at the beginning of these bytes. The rest is the message. */
void grpc_frame(uint8_t *at, size_t size);
Etcd__Header grpc_header(const struct call *c, uint64_t revision);

/* For struct call_ops. grpc_end() frees call.data. */
void grpc_render_head(struct call *c, struct response *out);
void grpc_render_trailers(struct call *c, struct buf *out);
void grpc_end(struct call *c);

/* For struct dialect. */
int grpc_refuse(const struct request *q, enum err e, struct bytes why, struct response *out);
/* The name of a code as Go prints it, such as "PermissionDenied". Static memory. */
const char *grpc_code_name(enum grpc_code code);

#endif
