#include "worker/api/consul/consul.h"

#include "worker/api/consul/path.h"
#include "worker/api/consul/query.h"
#include "worker/api/consul/read.h"
#include "worker/api/consul/reply.h"
#include "worker/api/consul/session.h"
#include "worker/api/consul/txn.h"

#define WHAT_HOLDFAST_IS_NOT                                                                                 \
	"This is Holdfast, a key-value store, and not a Consul agent: it has no service catalog, health "    \
	"checks, DNS, mesh or ACL API. Of Consul's API it serves /v1/kv, /v1/session, /v1/txn, /v1/status "  \
	"and /v1/agent/self. Holdfast's own API and its page are at [http] listen."

static bool is_other_part_of_consul(struct bytes path)
{
	static const char *const parts[] = { "/v1/acl/", "/v1/agent/", "/v1/catalog/", "/v1/config",
		"/v1/connect/", "/v1/coordinate/", "/v1/discovery-chain/", "/v1/event/", "/v1/health/",
		"/v1/internal/", "/v1/operator/", "/v1/query", "/v1/snapshot" };

	for (size_t i = 0; i < countof(parts); i++)
		if (bytes_begins(path, bytes_text(parts[i])))
			return true;
	return false;
}

static enum err refuse_unserved(const struct request *q, struct bytes rest, struct operation *op)
{
	const struct dialect *const only[] = { &consul, NULL };
	unsigned methods = route_find(only, 0, METHOD_OTHER, q->path).methods & ~(1U << METHOD_ANY);
	enum err e = consul_check_path(q, op);

	(void)rest;
	if (e != ERR_OK)
		return e;
	if (methods != 0)
		return consul_refuse_method(op, q->method, methods);
	if (bytes_equal(q->path, bytes_text("/v1/kv")))
		return consul_redirect(q, op, bytes_text("/v1/kv/"));
	/* Consul's other APIs get 501: clients treat 404 as an empty result, so their users would never see the sentence. */
	return consul_refuse(op, is_other_part_of_consul(q->path) ? 501 : 404, WHAT_HOLDFAST_IS_NOT);
}

static const struct route consul_routes[] = {
	{ METHOD_GET, "/v1/kv/*", "reads a key or a prefix, or waits for its change", 0,
	    .parse = consul_parse_get, .render = consul_render_key, .call = &consul_read_call },
	{ METHOD_PUT, "/v1/kv/*", "writes a key, or takes or releases it",
	    ROUTE_WRITE | ROUTE_BODY | ROUTE_PLAIN, .parse = consul_parse_put, .render = consul_render_write,
	    .error = consul_write_error },
	{ METHOD_DELETE, "/v1/kv/*", "deletes a key or a prefix", ROUTE_WRITE, .parse = consul_parse_delete,
	    .render = consul_render_write, .error = consul_write_error },
	{ METHOD_PUT, "/v1/txn", "several operations on keys, all or none", ROUTE_WRITE | ROUTE_BODY,
	    .parse = consul_parse_txn, .error = consul_txn_error, .call = &consul_txn_call },
	{ METHOD_PUT, "/v1/session/create", "a new session", ROUTE_WRITE | ROUTE_BODY,
	    .parse = consul_parse_session_create, .render = consul_render_session_create },
	{ METHOD_PUT, "/v1/session/destroy/*", "ends a session", ROUTE_WRITE,
	    .parse = consul_parse_session_destroy, .render = consul_render_session_destroy,
	    .error = consul_session_destroy_error },
	{ METHOD_PUT, "/v1/session/renew/*", "renews a session", 0, .parse = consul_parse_session_renew,
	    .render = consul_render_session, .error = consul_session_renew_error },
	{ METHOD_GET, "/v1/session/info/*", "one session", 0, .parse = consul_parse_session_info,
	    .render = consul_render_session, .error = consul_session_info_error,
	    .call = &consul_session_read_call },
	{ METHOD_GET, "/v1/session/list", "all sessions", 0, .parse = consul_parse_session_list,
	    .call = &consul_session_read_call },
	{ METHOD_GET, "/v1/session/node/*", "the sessions of a node", 0, .parse = consul_parse_session_node,
	    .call = &consul_session_read_call },
	{ METHOD_GET, "/v1/status/leader", "the leader's peer address", ROUTE_PROBE,
	    .parse = consul_parse_status, .render = consul_render_leader },
	{ METHOD_GET, "/v1/status/peers", "the voters' peer addresses", ROUTE_PROBE,
	    .parse = consul_parse_status, .render = consul_render_peers },
	{ METHOD_GET, "/v1/agent/self", "the name of this node", 0, .parse = consul_parse_status,
	    .render = consul_render_self },
	{ METHOD_GET, "/v1/catalog/datacenters", "the name of the datacenter", ROUTE_LOCAL | ROUTE_PROBE,
	    .parse = consul_parse_status, .render = consul_render_datacenters },
	{ METHOD_GET, "/v1/catalog/services", "a catalog without services, for health checks", ROUTE_PROBE,
	    .parse = consul_parse_services, .render = consul_render_services },
	{ METHOD_PUT, "/v1/catalog/register", "accepts a node without services and checks", ROUTE_BODY,
	    .parse = consul_parse_register, .render = consul_render_register },
	/* This route must be the last, because it matches every path. */
	{ METHOD_ANY, "*", "says what is not served", ROUTE_LOCAL | ROUTE_BODY, .parse = refuse_unserved },
	{ .pattern = NULL },
};

/* holdfastctl uses the same paths as Consul. So its writes would take effect, and it would not understand the answers. */
static enum err refuse_holdfastctl(const struct request *q, struct operation *op)
{
	const struct bytes *agent = request_header(q, "user-agent");

	if (agent == NULL || !bytes_begins(*agent, bytes_text("holdfastctl/")))
		return ERR_OK;
	return consul_refuse(
	    op, 421, "this is the port of [consul] listen; holdfastctl needs the port of [http] listen");
}

const struct dialect consul = {
	.name = "consul",
	.routes = consul_routes,
	.error = consul_error,
	.open = true,
	.label = "consul:",
	.lacks_head = true,
	.has_token_aliases = true,
	.screen = refuse_holdfastctl,
};
