#ifndef WORKER_API_ETCD_RPC_GRPC_REQUEST_H
#define WORKER_API_ETCD_RPC_GRPC_REQUEST_H

#include "worker/api/etcd/rpc/grpc.h"

/* Like grpc_begin(), for a call with one request and functions of its own. Decodes the request into `memory`, which the caller
 * frees. NULL: the call has failed. */
const void *grpc_begin_request(struct call *c, const struct request *q, size_t size,
    const ProtobufCMessageDescriptor *type, struct proto_memory *memory);

#endif
