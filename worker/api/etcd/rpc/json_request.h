#ifndef WORKER_API_ETCD_RPC_JSON_REQUEST_H
#define WORKER_API_ETCD_RPC_JSON_REQUEST_H

#include <jansson.h>

#include "worker/api/etcd/rpc/error.h"

/* Parses the first JSON value of the text, and takes what Go's parser takes: of a name that is given twice the last counts. An
 * integer that is too large for jansson becomes a string of a blank and its digits. The caller decrefs *out. Fails like
 * etcd_fail(), and *out is NULL then. */
enum grpc_code json_request_load(struct bytes text, json_t **out, struct buf *why);

#endif
