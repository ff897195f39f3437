#ifndef WORKER_API_ETCD_KEYS_WATCH_REQUEST_H
#define WORKER_API_ETCD_KEYS_WATCH_REQUEST_H

#include "worker/api/etcd/rpc/error.h"
#include "worker/api/etcd/rpc/proto.h"

/* Turns the request for a watch into its operation, which is cleared. `progress_ms` is for one with progress_notify. Returns false
 * if there can be no such watch; op->why is then the reason to cancel it with. */
bool watch_request_parse(const Etcd__WatchCreateRequest *q, uint32_t progress_ms, struct operation *op);

#endif
