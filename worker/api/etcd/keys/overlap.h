#ifndef WORKER_API_ETCD_KEYS_OVERLAP_H
#define WORKER_API_ETCD_KEYS_OVERLAP_H

#include "worker/api/etcd/rpc/error.h"

/* etcd refuses a Txn that could put a key twice, or put and delete it. This checks an encoded, well-formed txn by the same
 * rules. A failure leaves its text in `why`. */
enum grpc_code etcd_check_overlaps(struct bytes txn, struct buf *why);

#endif
