#ifndef WORKER_API_ETCD_UNSERVED_H
#define WORKER_API_ETCD_UNSERVED_H

#include "worker/api/call.h"

/* Tells a client why no method has its path. */

extern const struct call_ops unserved_grpc_call;
extern const struct call_ops unserved_gateway_call;

#endif
