#ifndef WORKER_API_ETCD_KEYS_STEPS_H
#define WORKER_API_ETCD_KEYS_STEPS_H

#include "worker/api/etcd/rpc/unary.h"

/* Checks the requests on keys, alone or in a Txn, and turns them into steps and guards. These borrow from the request. A
 * failure leaves its text in op->why. */

enum grpc_code etcd_put_step(struct operation *op, const Etcd__PutRequest *q, struct kv_step *out);
enum grpc_code etcd_delete_step(struct operation *op, const Etcd__DeleteRangeRequest *q, struct kv_step *out);
/* The result is a STEP_GET if that is enough. Else it is a STEP_SELECT, which lacks its `value` and its `limit`, and may
 * borrow from op->to. */
enum grpc_code etcd_range_step(
    struct operation *op, const Etcd__RangeRequest *q, struct kv_step *out, struct kv_selection *selection);
enum grpc_code etcd_compare_guard(struct operation *op, const Etcd__Compare *q, struct kv_guard *out);

#endif
