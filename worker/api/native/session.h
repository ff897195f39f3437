#ifndef WORKER_API_NATIVE_SESSION_H
#define WORKER_API_NATIVE_SESSION_H

#include "worker/api/dialect.h"

/* GET /v1/sessions: the names of those leases that are sessions of Consul's API. */
enum err native_parse_list_sessions(const struct request *q, struct bytes rest, struct operation *op);
void native_render_list_sessions(const struct answer *a, struct response *out);

#endif
