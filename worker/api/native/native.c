#include "worker/api/native/native.h"

#include "worker/api/native/answer.h"
#include "worker/api/native/quota.h"
#include "worker/api/native/session.h"

/* Headers and parameters that several routes honour. */
#define CONDITIONS (HEADER_IF_MATCH | HEADER_IF_NONE_MATCH)
#define WRITES (HEADER_IDEMPOTENCY_KEY | HEADER_FENCE)
#define READS (PARAMETER_LEVEL | PARAMETER_MIN_REVISION | PARAMETER_REVISION | PARAMETER_TIMEOUT)
#define WAITS (PARAMETER_MIN_REVISION | PARAMETER_TIMEOUT)
#define RANGES (PARAMETER_PREFIX | PARAMETER_FROM | PARAMETER_TO | PARAMETER_LIMIT)
#define PAGES (RANGES | PARAMETER_AFTER | PARAMETER_REVERSE | PARAMETER_KEYS | PARAMETER_COUNTED)
#define WATCHED (PARAMETER_KEY | PARAMETER_PREFIX | PARAMETER_FROM | PARAMETER_TO | PARAMETER_RANGE)
#define EVENTS (PARAMETER_SINCE | PARAMETER_PREVIOUS | PARAMETER_ONLY | PARAMETER_PROGRESS | PARAMETER_WAIT)
#define CHECKS (PARAMETER_VERBOSE | PARAMETER_EXCLUDE | PARAMETER_SERIALIZABLE)

static const struct route routes[] = {
	{ METHOD_GET, "/", "Show this list.", 0, 0, 0, .parse = native_parse_index,
	    .render = native_render_index },
	{ METHOD_PUT, "/v1/kv/*", "Put the body as the value of a key.",
	    ROUTE_WRITE | ROUTE_VALUE | ROUTE_BODY, CONDITIONS | WRITES,
	    WAITS | PARAMETER_TTL | PARAMETER_LEASE | PARAMETER_FLAGS, .parse = native_parse_put,
	    .render = native_render_put },
	{ METHOD_GET, "/v1/kv/*", "Get the value of a key.", 0, CONDITIONS, READS | PARAMETER_TTL,
	    .parse = native_parse_get, .render = native_render_get },
	{ METHOD_DELETE, "/v1/kv/*", "Delete a key.", ROUTE_WRITE, CONDITIONS | WRITES, WAITS,
	    .parse = native_parse_delete, .render = native_render_delete },
	{ METHOD_GET, "/v1/kv", "List keys, in pages.", 0, 0, READS | PAGES | PARAMETER_SEPARATOR,
	    .parse = native_parse_list, .render = native_render_list },
	{ METHOD_DELETE, "/v1/kv", "Delete all keys of a prefix or an interval.", ROUTE_WRITE, WRITES,
	    WAITS | RANGES, .parse = native_parse_delete_range, .render = native_render_delete_range },
	{ METHOD_GET, "/v1/usage", "Add up the bytes and keys of folders, in pages.", 0, 0,
	    WAITS | PARAMETER_LEVEL | PARAMETER_PREFIX | PARAMETER_SEPARATOR | PARAMETER_DEPTH |
		PARAMETER_AFTER | PARAMETER_LIMIT | PARAMETER_COUNTED,
	    .parse = native_parse_usage, .render = native_render_usage },
	{ METHOD_POST, "/v1/batch", "Put and delete several keys, all or nothing.", ROUTE_WRITE | ROUTE_BODY,
	    WRITES, WAITS, .parse = native_parse_batch, .render = native_render_batch },
	{ METHOD_POST, "/v1/txn", "Compare keys, then read or change keys, all at one revision.",
	    ROUTE_WRITE | ROUTE_BODY, WRITES, READS, .parse = native_parse_txn, .render = native_render_txn,
	    .error = native_txn_error },
	{ METHOD_GET, "/v1/watch", "Follow the changes of keys, or of a lock.", 0, 0,
	    PARAMETER_LEVEL | PARAMETER_TIMEOUT | WATCHED | PARAMETER_LOCK | EVENTS | PARAMETER_CLUSTER,
	    .parse = native_parse_watch, .render = native_render_watch, .error = native_watch_error,
	    .call = &native_watch_call },
	{ METHOD_POST, "/v1/leases", "Grant a lease.", ROUTE_WRITE | ROUTE_BODY, WRITES, PARAMETER_TIMEOUT,
	    .parse = native_parse_grant, .render = native_render_grant },
	{ METHOD_POST, "/v1/leases/*/renew", "Renew a lease.", 0, HEADER_IDEMPOTENCY_KEY, PARAMETER_TIMEOUT,
	    .parse = native_parse_renew, .render = native_render_renew },
	{ METHOD_GET, "/v1/leases/*", "Show a lease and its keys, in pages.", 0, 0,
	    PARAMETER_TIMEOUT | PARAMETER_AFTER | PARAMETER_LIMIT, .parse = native_parse_get_lease,
	    .render = native_render_get_lease },
	{ METHOD_GET, "/v1/leases", "List leases, in pages.", 0, 0,
	    PARAMETER_TIMEOUT | PARAMETER_AFTER | PARAMETER_LIMIT | PARAMETER_VERBOSE,
	    .parse = native_parse_list_leases, .render = native_render_list_leases },
	{ METHOD_DELETE, "/v1/leases/*", "End a lease now.", ROUTE_WRITE, WRITES, PARAMETER_TIMEOUT,
	    .parse = native_parse_revoke, .render = native_render_revoke },
	{ METHOD_GET, "/v1/sessions", "List the sessions of Consul's clients, in pages.", 0, 0,
	    PARAMETER_TIMEOUT | PARAMETER_AFTER | PARAMETER_LIMIT, .parse = native_parse_list_sessions,
	    .render = native_render_list_sessions },
	{ METHOD_POST, "/v1/locks/*", "Take a lock, or wait for it.", ROUTE_WRITE | ROUTE_BODY, WRITES,
	    PARAMETER_TIMEOUT, .parse = native_parse_lock, .render = native_render_lock,
	    .error = native_lock_error },
	{ METHOD_GET, "/v1/locks/*", "Show who holds a lock.", 0, 0,
	    PARAMETER_LEVEL | PARAMETER_MIN_REVISION | PARAMETER_TIMEOUT | PARAMETER_LEASE,
	    .parse = native_parse_get_lock, .render = native_render_lock_state },
	/* No `level`: level=leader would pass the step to a leader that may not know it. */
	{ METHOD_GET, "/v1/locks", "List held locks, in pages.", 0, 0,
	    PARAMETER_TIMEOUT | PARAMETER_PREFIX | PARAMETER_AFTER | PARAMETER_LIMIT,
	    .parse = native_parse_list_locks, .render = native_render_list_locks },
	{ METHOD_PUT, "/v1/locks/*", "Put the body as the value of a held lock.", ROUTE_WRITE | ROUTE_BODY,
	    WRITES, PARAMETER_TIMEOUT | PARAMETER_TOKEN, .parse = native_parse_proclaim,
	    .render = native_render_lock_state },
	{ METHOD_DELETE, "/v1/locks/*", "Release a lock.", ROUTE_WRITE, WRITES,
	    PARAMETER_TIMEOUT | PARAMETER_TOKEN, .parse = native_parse_unlock,
	    .render = native_render_unlock },
	{ METHOD_GET, "/v1/history/*", "List the versions of a key, newest first, in pages.", 0, 0,
	    WAITS | PARAMETER_LEVEL | PARAMETER_LIMIT | PARAMETER_BEFORE | PARAMETER_KEYS | PARAMETER_BY,
	    .parse = native_parse_history, .render = native_render_history },
	{ METHOD_GET, "/v1/history", "List the changes under a prefix, newest first, in pages.", 0, 0,
	    WAITS | PARAMETER_LEVEL | PARAMETER_PREFIX | PARAMETER_LIMIT | PARAMETER_BEFORE |
		PARAMETER_AFTER | PARAMETER_ONLY | PARAMETER_BY,
	    .parse = native_parse_changes, .render = native_render_changes },
	{ METHOD_GET, "/v1/revision", "Find the revision of a time, or the time of a revision.", 0, 0,
	    READS | PARAMETER_TIME, .parse = native_parse_revision, .render = native_render_revision },
	{ METHOD_POST, "/v1/compact", "Forget the past before a revision.", ROUTE_WRITE | ROUTE_BODY, WRITES,
	    PARAMETER_TIMEOUT, .parse = native_parse_compact, .render = native_render_compact },
	{ METHOD_POST, "/v1/purge", "Remove compacted values from the files of this node.", ROUTE_WRITE, 0,
	    PARAMETER_TIMEOUT, .parse = native_parse_purge, .render = native_render_purge },
	{ METHOD_GET, "/v1/status", "Show the status of this node.", ROUTE_REPORT, 0,
	    PARAMETER_TIMEOUT | PARAMETER_VERBOSE, .parse = native_parse_status,
	    .render = native_render_status },
	{ METHOD_GET, "/v1/members", "List the members of the cluster.", ROUTE_REPORT, 0,
	    PARAMETER_TIMEOUT | PARAMETER_VERBOSE, .parse = native_parse_status,
	    .render = native_render_members },
	{ METHOD_POST, "/v1/members", "Add a member.", ROUTE_WRITE | ROUTE_BODY, 0,
	    PARAMETER_TIMEOUT | PARAMETER_WAIT, .parse = native_parse_add_member,
	    .render = native_render_members },
	{ METHOD_DELETE, "/v1/members/*", "Remove a member.", ROUTE_WRITE, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_remove_member, .render = native_render_members },
	{ METHOD_POST, "/v1/leader", "Transfer the leadership.", ROUTE_WRITE | ROUTE_BODY, 0,
	    PARAMETER_TIMEOUT, .parse = native_parse_transfer, .render = native_render_transfer },
	{ METHOD_GET, "/v1/access", "List principals, in pages.", 0, 0,
	    PARAMETER_TIMEOUT | PARAMETER_AFTER | PARAMETER_LIMIT, .parse = native_parse_get_access,
	    .render = native_render_get_access },
	{ METHOD_PUT, "/v1/access", "Switch access control on or off.", ROUTE_WRITE | ROUTE_BODY, 0,
	    PARAMETER_TIMEOUT, .parse = native_parse_set_access, .render = native_render_set_access },
	{ METHOD_PUT, "/v1/access/*", "Make a principal, or replace its grants.",
	    ROUTE_WRITE | ROUTE_BODY | ROUTE_TOKEN, 0, PARAMETER_TIMEOUT, .parse = native_parse_put_principal,
	    .render = native_render_principal },
	{ METHOD_GET, "/v1/access/*", "Show a principal.", 0, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_get_principal, .render = native_render_principal },
	{ METHOD_DELETE, "/v1/access/*", "Delete a principal.", ROUTE_WRITE, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_delete_principal, .render = native_render_delete_principal },
	{ METHOD_POST, "/v1/access/*/grant", "Add grants or roles to a principal.", ROUTE_WRITE | ROUTE_BODY,
	    HEADER_IDEMPOTENCY_KEY, PARAMETER_TIMEOUT, .parse = native_parse_rights,
	    .render = native_render_principal },
	{ METHOD_POST, "/v1/access/*/revoke", "Remove grants or roles from a principal.",
	    ROUTE_WRITE | ROUTE_BODY, HEADER_IDEMPOTENCY_KEY, PARAMETER_TIMEOUT, .parse = native_parse_rights,
	    .render = native_render_principal, .error = native_revoke_error },
	{ METHOD_GET, "/v1/whoami", "Show the caller's principal and permissions.", 0, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_whoami, .render = native_render_whoami },
	{ METHOD_DELETE, "/v1/logins", "End all logins of users.", ROUTE_WRITE, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_revoke_logins, .render = native_render_revoke_logins },
	{ METHOD_GET, "/v1/settings", "Show the settings of the cluster.", 0, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_get_settings, .render = native_render_settings },
	{ METHOD_PUT, "/v1/settings", "Change settings of the cluster.", ROUTE_WRITE | ROUTE_BODY, 0,
	    PARAMETER_TIMEOUT, .parse = native_parse_put_settings, .render = native_render_settings },
	{ METHOD_GET, "/v1/roles", "List roles, in pages.", 0, 0,
	    PARAMETER_TIMEOUT | PARAMETER_AFTER | PARAMETER_LIMIT, .parse = native_parse_roles,
	    .render = native_render_roles },
	{ METHOD_PUT, "/v1/roles/*", "Make a role, or replace its grants.", ROUTE_WRITE | ROUTE_BODY, 0,
	    PARAMETER_TIMEOUT, .parse = native_parse_role, .render = native_render_role },
	{ METHOD_GET, "/v1/roles/*", "Show a role.", 0, 0, PARAMETER_TIMEOUT, .parse = native_parse_role,
	    .render = native_render_role },
	{ METHOD_DELETE, "/v1/roles/*", "Delete a role.", ROUTE_WRITE, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_role, .render = native_render_delete_principal },
	{ METHOD_POST, "/v1/roles/*/grant", "Add grants to a role.", ROUTE_WRITE | ROUTE_BODY,
	    HEADER_IDEMPOTENCY_KEY, PARAMETER_TIMEOUT, .parse = native_parse_rights,
	    .render = native_render_role },
	{ METHOD_POST, "/v1/roles/*/revoke", "Remove grants from a role.", ROUTE_WRITE | ROUTE_BODY,
	    HEADER_IDEMPOTENCY_KEY, PARAMETER_TIMEOUT, .parse = native_parse_rights,
	    .render = native_render_role, .error = native_revoke_error },
	{ METHOD_GET, "/v1/quotas", "List the quotas, with their use.", 0, 0,
	    PARAMETER_TIMEOUT | PARAMETER_PREFIX, .parse = native_parse_list_quotas,
	    .render = native_render_list_quotas },
	{ METHOD_PUT, "/v1/quotas/*", "Set the quota of a prefix.", ROUTE_WRITE | ROUTE_BODY, WRITES,
	    PARAMETER_TIMEOUT, .parse = native_parse_set_quota, .render = native_render_set_quota },
	{ METHOD_DELETE, "/v1/quotas/*", "Remove the quota of a prefix.", ROUTE_WRITE, WRITES,
	    PARAMETER_TIMEOUT, .parse = native_parse_delete_quota, .render = native_render_delete_quota },
	{ METHOD_DELETE, "/v1/alarm", "End the alarm NOSPACE.", ROUTE_WRITE, WRITES, PARAMETER_TIMEOUT,
	    .parse = native_parse_disarm, .render = native_render_disarm },
	{ METHOD_GET, "/v1/backup", "Download the state of this node.", ROUTE_REPORT, 0,
	    PARAMETER_LEVEL | PARAMETER_TIMEOUT, .parse = native_parse_backup,
	    .render = native_render_backup },
	{ METHOD_POST, "/v1/backup/dismiss", "Say that the cluster needs no backup.", ROUTE_WRITE, 0,
	    PARAMETER_TIMEOUT, .parse = native_parse_dismiss_backup, .render = native_render_dismiss_backup },
	{ METHOD_GET, "/v1/hot", "Measure which keys and clients cost most.", 0, 0, PARAMETER_SECONDS,
	    .parse = native_parse_hot, .render = native_render_hot },
	{ METHOD_GET, "/v1/clients", "Measure which clients cause the most work.", 0, 0, PARAMETER_SECONDS,
	    .parse = native_parse_clients, .render = native_render_clients },
	{ METHOD_GET, "/v1/config", "Show the configuration of this node.", 0, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_inspect, .render = native_render_config },
	{ METHOD_GET, "/v1/log", "Show the latest log lines of this node.", 0, 0, PARAMETER_TIMEOUT,
	    .parse = native_parse_inspect, .render = native_render_log },
	{ METHOD_GET, "/livez", "200 while this process is alive.",
	    ROUTE_LOCAL | ROUTE_PROBE | ROUTE_MONITORING, 0, CHECKS, .parse = native_parse_probe,
	    .render = native_render_livez },
	{ METHOD_GET, "/livez/serializable_read", "The same, under the name of etcd's check.",
	    ROUTE_LOCAL | ROUTE_PROBE | ROUTE_MONITORING, 0, CHECKS, .parse = native_parse_probe,
	    .render = native_render_livez },
	{ METHOD_GET, "/metrics", "Metrics for Prometheus.", ROUTE_LOCAL | ROUTE_PROBE | ROUTE_MONITORING, 0,
	    0, .parse = native_parse_status, .render = native_render_metrics },
	{ METHOD_GET, "/readyz", "200 when this node can serve, else 503.", ROUTE_PROBE | ROUTE_MONITORING, 0,
	    PARAMETER_TIMEOUT | CHECKS, .parse = native_parse_probe, .render = native_render_readyz },
	{ METHOD_GET, "/readyz/*", "200 when this one check holds, else 503.", ROUTE_PROBE | ROUTE_MONITORING,
	    0, PARAMETER_TIMEOUT | CHECKS, .parse = native_parse_check, .render = native_render_readyz },
	{ METHOD_GET, "/leader", "200 on the leader, else 503.", ROUTE_PROBE, 0,
	    PARAMETER_TIMEOUT | PARAMETER_VERBOSE, .parse = native_parse_status,
	    .render = native_render_leader },
	{ METHOD_GET, "/health", "Show readiness in the format of etcd.", ROUTE_PROBE | ROUTE_MONITORING, 0,
	    PARAMETER_TIMEOUT | CHECKS, .parse = native_parse_probe, .render = native_render_health,
	    .error = native_health_error },
	{ METHOD_GET, "/version", "Show the version of this node.", ROUTE_LOCAL | ROUTE_PROBE, 0, 0,
	    .parse = native_parse_status, .render = native_render_version },
	{ METHOD_GET, "/openapi.json", "Describe these routes in OpenAPI 3.0.", ROUTE_LOCAL | ROUTE_PROBE, 0,
	    0, .parse = native_parse_status, .render = native_render_openapi },
	{ METHOD_GET, "/ui", "Open the page for browsers.", ROUTE_LOCAL, 0, 0, .parse = native_parse_ui,
	    .render = native_render_ui_redirect },
	{ METHOD_GET, "/ui/*", "The files of that page.", ROUTE_LOCAL, 0, 0, .parse = native_parse_ui,
	    .render = native_render_ui },
	{ .pattern = NULL },
};

/*
 * Consul's paths are these too, so a write of Consul's Go client would take effect, and the client would report a failure.
 * Only its own headers tell it from other programs in Go. Scripts that send them along understand the answers.
 */
static enum err refuse_consul_client(const struct request *q, struct operation *op)
{
	static const char *const headers[] = { "x-consul-token", "x-consul-namespace", "x-consul-partition" };
	const struct bytes *agent = q->method == METHOD_GET ? NULL : request_header(q, "user-agent");

	if (agent == NULL || !bytes_begins(*agent, bytes_text("Go-http-client/")))
		return ERR_OK;
	for (size_t i = 0; i < sizeof(headers) / sizeof(headers[0]); i++)
		if (request_header(q, headers[i]) != NULL)
			return operation_refuse(op, ERR_BAD_REQUEST,
			    "this is the port of [http] listen; Consul's clients need the port of [consul] "
			    "listen");
	return ERR_OK;
}

const struct dialect native = {
	.name = "native", .routes = routes, .error = native_error, .screen = refuse_consul_client
};
