#ifndef WORKER_API_ETCD_KEYS_RESULTS_H
#define WORKER_API_ETCD_KEYS_RESULTS_H

#include "worker/api/etcd/rpc/unary.h"

/* Turns the results of the steps of steps.h into responses. Each function appends. */

/* A RangeResponse, PutResponse or DeleteRangeResponse, by the kind of the step. */
void etcd_put_step_response(struct buf *out, Etcd__Header *header, const struct kv_step_result *step);
/* The parts of a RangeResponse: one of its records, and the fields that follow those. */
void etcd_put_range_record(struct buf *out, const struct kv_record *record);
void etcd_put_range_summary(struct buf *out, uint64_t count, bool more);
/* The size of that part. proto_key_value_bytes() tells that of a record. */
size_t etcd_range_summary_bytes(uint64_t count, bool more);
/* A TxnResponse. */
void etcd_put_txn_response(struct buf *out, Etcd__Header *header, const struct kv_result *result);

/* The `render` of a method whose operation is one such step. */
enum grpc_code etcd_render_step(struct unary_call *c, const struct answer *a);

#endif
