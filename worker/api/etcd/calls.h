#ifndef WORKER_API_ETCD_CALLS_H
#define WORKER_API_ETCD_CALLS_H

#include "worker/api/call.h"
#include "worker/api/etcd/rpc/unary.h"

/* The kinds of calls in the table of methods (method.def), and the unary methods that are about the connection. */

extern const struct call_ops etcd_unary_call; /* for a struct unary */
extern const struct call_ops etcd_watch_call;
extern const struct call_ops etcd_keep_alive_call;
extern const struct call_ops etcd_lock_call, etcd_campaign_call, etcd_observe_call;
extern const struct call_ops etcd_snapshot_call;
extern const struct call_ops etcd_health_watch_call;

extern const struct unary etcd_authenticate;
extern const struct unary etcd_health_check;

#endif
