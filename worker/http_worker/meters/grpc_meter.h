#ifndef WORKER_HTTP_WORKER_METERS_GRPC_METER_H
#define WORKER_HTTP_WORKER_METERS_GRPC_METER_H

#include "worker/http_worker/role.h"

/* Counts calls of etcd's API as etcd does, with [etcd] metrics. Any call may be passed. */

void grpc_meter_begin(struct served_call *s, size_t received);
void grpc_meter_bytes(struct served_call *s, size_t received, size_t sent);
void grpc_meter_end(struct served_call *s);

#endif
