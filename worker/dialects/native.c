#include "worker/dialects/native.h"

#include "worker/dialects/native_answer.h"

/* Headers and parameters that several routes honour. */
#define CONDITIONS (HEADER_IF_MATCH | HEADER_IF_NONE_MATCH)
#define TOKEN HEADER_IDEMPOTENCY_KEY
#define READS (PARAMETER_LEVEL | PARAMETER_MIN_REVISION | PARAMETER_REVISION | PARAMETER_TIMEOUT)
#define RANGES (PARAMETER_PREFIX | PARAMETER_FROM | PARAMETER_TO | PARAMETER_LIMIT)
#define PAGES (RANGES | PARAMETER_AFTER | PARAMETER_REVERSE | PARAMETER_KEYS | PARAMETER_COUNTED)
#define WATCHED (PARAMETER_KEY | PARAMETER_PREFIX | PARAMETER_FROM | PARAMETER_TO | PARAMETER_RANGE)
#define EVENTS (PARAMETER_SINCE | PARAMETER_PREVIOUS | PARAMETER_ONLY | PARAMETER_PROGRESS | PARAMETER_WAIT)

static const struct route routes[] = {
	{ METHOD_GET, "/", "Show this list.", ROUTE_LOCAL, 0, 0, .parse = native_parse_index,
	    .render = native_render_index },
	{ METHOD_PUT, "/v1/kv/*", "Put the body as the value of a key.",
	    ROUTE_WRITE | ROUTE_VALUE | ROUTE_BODY, CONDITIONS | TOKEN, PARAMETER_TIMEOUT,
	    .parse = native_parse_put, .render = native_render_put },
	{ METHOD_GET, "/v1/kv/*", "Get the value of a key.", 0, HEADER_IF_NONE_MATCH, READS,
	    .parse = native_parse_get, .render = native_render_get },
	{ METHOD_DELETE, "/v1/kv/*", "Delete a key.", ROUTE_WRITE, CONDITIONS | TOKEN, PARAMETER_TIMEOUT,
	    .parse = native_parse_delete, .render = native_render_delete },
	{ METHOD_GET, "/v1/kv", "List keys, in pages.", 0, 0, READS | PAGES, .parse = native_parse_list,
	    .render = native_render_list },
	{ METHOD_DELETE, "/v1/kv", "Delete all keys of a prefix or an interval.", ROUTE_WRITE, TOKEN,
	    PARAMETER_TIMEOUT | RANGES, .parse = native_parse_delete_range,
	    .render = native_render_delete_range },
	{ METHOD_POST, "/v1/batch", "Put and delete several keys, all or nothing.", ROUTE_WRITE | ROUTE_BODY,
	    TOKEN, PARAMETER_TIMEOUT, .parse = native_parse_batch, .render = native_render_batch },
	{ METHOD_POST, "/v1/txn", "Compare keys, then read or change keys, all at one revision.",
	    ROUTE_WRITE | ROUTE_BODY, TOKEN, READS, .parse = native_parse_txn, .render = native_render_txn,
	    .error = native_txn_error },
	{ METHOD_GET, "/v1/watch", "Follow the changes of keys.", 0, 0,
	    PARAMETER_LEVEL | PARAMETER_TIMEOUT | WATCHED | EVENTS, .parse = native_parse_watch,
	    .render = native_render_watch, .error = native_watch_error },
	{ METHOD_POST, "/v1/compact", "Forget the past before a revision.", ROUTE_WRITE | ROUTE_BODY, TOKEN,
	    PARAMETER_TIMEOUT, .parse = native_parse_compact, .render = native_render_compact },
	{ METHOD_GET, "/v1/status", "Show the status of this node.", 0, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_status, .render = native_render_status },
	{ METHOD_GET, "/v1/members", "List the members of the cluster.", 0, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_status, .render = native_render_members },
	{ METHOD_POST, "/v1/members", "Add a member.", ROUTE_WRITE | ROUTE_BODY, 0,
	    PARAMETER_TIMEOUT | PARAMETER_WAIT, .parse = native_parse_add_member,
	    .render = native_render_members },
	{ METHOD_DELETE, "/v1/members/*", "Remove a member.", ROUTE_WRITE, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_remove_member, .render = native_render_members },
	{ METHOD_POST, "/v1/leader", "Transfer the leadership.", ROUTE_WRITE | ROUTE_BODY, 0,
	    PARAMETER_TIMEOUT, .parse = native_parse_transfer, .render = native_render_transfer },
	{ METHOD_GET, "/v1/backup", "Download the state of this node.", 0, 0, 0, .parse = native_parse_backup,
	    .render = native_render_backup },
	{ METHOD_GET, "/livez", "200 while this process is alive.", ROUTE_LOCAL, 0, PARAMETER_VERBOSE,
	    .parse = native_parse_local, .render = native_render_livez },
	{ METHOD_GET, "/metrics", "Metrics for Prometheus.", ROUTE_LOCAL, 0, 0, .parse = native_parse_local,
	    .render = native_render_metrics },
	{ METHOD_GET, "/readyz", "200 when this node can serve, else 503.", 0, 0,
	    PARAMETER_TIMEOUT | PARAMETER_VERBOSE, .parse = native_parse_probe,
	    .render = native_render_readyz },
	{ METHOD_GET, "/leader", "200 on the leader, else 503.", 0, 0, PARAMETER_TIMEOUT | PARAMETER_VERBOSE,
	    .parse = native_parse_status, .render = native_render_leader },
	{ METHOD_GET, "/health", "Show readiness in the format of etcd.", 0, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_probe, .render = native_render_health, .error = native_health_error },
	{ METHOD_GET, "/version", "Show the version of this node.", ROUTE_LOCAL, 0, 0,
	    .parse = native_parse_local, .render = native_render_version },
	{ .pattern = NULL },
};

const struct dialect native = { .name = "native", .routes = routes, .error = native_error };
