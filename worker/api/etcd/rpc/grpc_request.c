#include "worker/api/etcd/rpc/grpc_request.h"

#include "worker/api/etcd/rpc/unary.h"

const void *grpc_begin_request(struct call *c, const struct request *q, size_t size,
    const ProtobufCMessageDescriptor *type, struct proto_memory *memory)
{
	struct unary_call unary = { .op = c->env->operation };
	struct bytes message;
	enum grpc_code code;
	void *request;

	if (!grpc_begin(c, q, size) || !grpc_read_request(c, q, type, &message))
		return NULL;
	code = unary_unpack(&unary, memory, type, message, &request);
	/* The call may wait for long, so it keeps no copy of its request. */
	buf_free(&((struct grpc_call *)c->data)->decoded);
	if (code == GRPC_OK)
		return request;
	buf_append(grpc_why(c), buf_bytes(&unary.op->why));
	grpc_finish(c, code);
	return NULL;
}
