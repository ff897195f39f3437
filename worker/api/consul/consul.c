#include "worker/api/consul/consul.h"

#include "worker/api/consul/read.h"
#include "worker/api/consul/reply.h"

static const struct route consul_routes[] = {
	{ METHOD_GET, "/v1/kv/*", "reads a key or a prefix, or waits for its change", 0,
	    .parse = consul_parse_get, .render = consul_render_key, .call = &consul_read_call },
	{ METHOD_PUT, "/v1/kv/*", "writes a key, or takes or releases it", ROUTE_WRITE | ROUTE_BODY,
	    .parse = consul_parse_put, .render = consul_render_write, .error = consul_write_error },
	{ METHOD_DELETE, "/v1/kv/*", "deletes a key or a prefix", ROUTE_WRITE, .parse = consul_parse_delete,
	    .render = consul_render_write, .error = consul_write_error },
	{ METHOD_GET, "/v1/status/leader", "the leader's peer address", ROUTE_PROBE,
	    .parse = consul_parse_status, .render = consul_render_leader },
	{ METHOD_GET, "/v1/status/peers", "the voters' peer addresses", ROUTE_PROBE,
	    .parse = consul_parse_status, .render = consul_render_peers },
	{ METHOD_GET, "/v1/agent/self", "the name of this node", 0, .parse = consul_parse_status,
	    .render = consul_render_self },
	{ METHOD_GET, "/v1/catalog/datacenters", "the name of the datacenter", ROUTE_LOCAL,
	    .parse = consul_parse_status, .render = consul_render_datacenters },
	/* It must be the last one. */
	{ METHOD_ANY, "*", "says what is not served", ROUTE_LOCAL | ROUTE_BODY,
	    .parse = consul_parse_unserved },
	{ .pattern = NULL },
};

const struct dialect consul = {
	.name = "consul",
	.routes = consul_routes,
	.error = consul_error,
	.open = true,
	.label = "consul:",
	.consul_tokens = true,
};

unsigned consul_methods_of(struct bytes path)
{
	const struct dialect *const only[] = { &consul, NULL };

	return route_find(only, 0, METHOD_OTHER, path).methods & ~(1U << METHOD_ANY);
}
