#include "worker/http_worker/role.h"

/* One line for each kind of listener. Its first dialect also renders the errors of requests without a route. */
const struct service http_services[] = {
	[LISTENER_HTTP] = { { &native, &m2, &shared_key, &raft_kv_example }, &etcd, &etcd_gateway },
	[LISTENER_CONSUL] = { { &consul }, NULL, NULL },
	{ { NULL }, NULL, NULL },
};
