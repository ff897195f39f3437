#include "worker/http_worker/role.h"

/* One line for each kind of listener. Its first dialect also renders the errors of requests without a route. */
const struct service http_services[] = {
	[LISTENER_HTTP] = { { &native, &m2, &shared_key, &raft_kv_example }, .grpc = &etcd,
	    .gateway = &etcd_gateway },
	[LISTENER_CONSUL] = { .dialects = { &consul } },
	[LISTENER_METRICS] = { { &native }, .only = ROUTE_MONITORING },
	{ .dialects = { NULL } },
};
