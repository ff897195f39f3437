#ifndef WORKER_API_ETCD_RPC_MESSAGE_COST_H
#define WORKER_API_ETCD_RPC_MESSAGE_COST_H

#include "worker/api/dialect.h"

/* is_costly() of struct dialect, for a request of gRPC. */
bool message_is_costly(const struct route *route, struct bytes body);

#endif
