#ifndef WORKER_API_CONSUL_CONSUL_H
#define WORKER_API_CONSUL_CONSUL_H

#include "worker/api/call.h"

/* Consul's API for keys and sessions, on the listeners of [consul] listen. These are the functions of the routes in consul.c. */

/* kv.c */
enum err consul_parse_get(const struct request *q, struct bytes rest, struct operation *op);
enum err consul_parse_put(const struct request *q, struct bytes rest, struct operation *op);
enum err consul_parse_delete(const struct request *q, struct bytes rest, struct operation *op);
void consul_render_write(const struct answer *a, struct response *out);
void consul_write_error(const struct answer *a, struct response *out);

/* agent.c */
enum err consul_parse_status(const struct request *q, struct bytes rest, struct operation *op);
void consul_render_leader(const struct answer *a, struct response *out);
void consul_render_peers(const struct answer *a, struct response *out);
void consul_render_self(const struct answer *a, struct response *out);
void consul_render_datacenters(const struct answer *a, struct response *out);
enum err consul_parse_services(const struct request *q, struct bytes rest, struct operation *op);
void consul_render_services(const struct answer *a, struct response *out);
enum err consul_parse_register(const struct request *q, struct bytes rest, struct operation *op);
void consul_render_register(const struct answer *a, struct response *out);

#endif
