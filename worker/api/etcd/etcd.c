#include "common/text.h"
#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/grpc.h"
#include "worker/api/etcd/served.h"

/* etcd's v3 API: the table of its methods, and what a client is told about the others. */

/* The first prefix that a path has decides. */
static const struct {
	const char *prefix;
	const char *advice; /* NULL: the service is served, and has no such method */
} unserved[] = {
	{ "/etcdserverpb.Maintenance/Snapshot", "make a backup with holdfastctl backup" },
	{ "/etcdserverpb.Maintenance/Hash", "use HashKV, or compare the hashes of /v1/status" },
	{ "/etcdserverpb.Maintenance/Downgrade", "install the earlier package, as docs/UPGRADING.md says" },
	{ "/etcdserverpb.KV/RangeStream", "use Range" },
	{ "/etcdserverpb.Cluster/Member", "change the members with POST /v1/members and holdfastctl remove" },
	{ "/etcdserverpb.Auth/", "a user is a principal; manage principals with holdfastctl access" },
	{ "/v3lockpb.Lock/", "use the client's own Mutex, or /v1/locks" },
	{ "/v3electionpb.Election/", "use the client's own Election, or /v1/locks" },
	{ "/etcdserverpb.KV/", NULL },
	{ "/etcdserverpb.Watch/", NULL },
	{ "/etcdserverpb.Lease/", NULL },
	{ "/etcdserverpb.Cluster/", NULL },
	{ "/etcdserverpb.Maintenance/", NULL },
	{ "/grpc.health.v1.Health/", NULL },
};

static void explain_unserved(struct bytes path, struct buf *why)
{
	const char *name = (const char *)path.data + 1, *slash = memchr(name, '/', path.size - 1);
	int size = (int)path.size - 1, service = slash == NULL ? size : (int)(slash - name);

	for (size_t i = 0; i < sizeof(unserved) / sizeof(unserved[0]); i++) {
		if (!bytes_begins(path, bytes_text(unserved[i].prefix)))
			continue;
		if (unserved[i].advice != NULL)
			buf_printf(why, "holdfast: %.*s is not served; %s", size, name, unserved[i].advice);
		else
			buf_printf(why, "unknown method %.*s for service %.*s", size - service - 1,
			    name + service + 1, service, name);
		return;
	}
	buf_printf(why, "unknown service %.*s", service, name);
}

static void begin_unserved(struct call *c, const struct request *q)
{
	if (!grpc_begin(c, q, sizeof(struct grpc_call)))
		return;
	if (c->match.silent != 0)
		etcd_fail_with(
		    grpc_why(c), GRPC_UNIMPLEMENTED, "[http] dialects switches off the dialect etcd");
	else if (q->method != METHOD_POST)
		etcd_fail_with(grpc_why(c), GRPC_UNIMPLEMENTED, "a call of gRPC must have the method POST");
	else
		explain_unserved(q->path, grpc_why(c));
	grpc_finish(c, GRPC_UNIMPLEMENTED);
}

static const struct call_ops unserved_call = {
	.begin = begin_unserved, .head = grpc_render_head, .end = grpc_end
};

#define UNARY(path, method)                                                                                  \
	{                                                                                                    \
		METHOD_POST, path, .dialects = DIALECT_ETCD, .call = &etcd_unary_call, .data = &(method)     \
	}
#define STREAM(path, ops)                                                                                    \
	{                                                                                                    \
		METHOD_POST, path, .flags = ROUTE_STREAM, .dialects = DIALECT_ETCD, .call = &(ops)           \
	}

/* The most frequent come first. */
static const struct route etcd_routes[] = {
	UNARY("/etcdserverpb.KV/Txn", etcd_txn),
	UNARY("/etcdserverpb.KV/Range", etcd_range),
	UNARY("/etcdserverpb.KV/Put", etcd_put),
	UNARY("/etcdserverpb.KV/DeleteRange", etcd_delete_range),
	UNARY("/etcdserverpb.KV/Compact", etcd_compact),
	UNARY("/etcdserverpb.Lease/LeaseGrant", etcd_lease_grant),
	UNARY("/etcdserverpb.Lease/LeaseRevoke", etcd_lease_revoke),
	UNARY("/etcdserverpb.Lease/LeaseTimeToLive", etcd_lease_time_to_live),
	UNARY("/etcdserverpb.Lease/LeaseLeases", etcd_lease_leases),
	UNARY("/etcdserverpb.Cluster/MemberList", etcd_member_list),
	UNARY("/etcdserverpb.Maintenance/Status", etcd_status),
	UNARY("/etcdserverpb.Maintenance/Alarm", etcd_alarm),
	UNARY("/etcdserverpb.Maintenance/HashKV", etcd_hash_kv),
	UNARY("/etcdserverpb.Maintenance/Defragment", etcd_defragment),
	UNARY("/etcdserverpb.Maintenance/MoveLeader", etcd_move_leader),
	STREAM("/etcdserverpb.Watch/Watch", etcd_watch_call),
	STREAM("/etcdserverpb.Lease/LeaseKeepAlive", etcd_keep_alive_call),
	UNARY("/etcdserverpb.Auth/Authenticate", etcd_authenticate),
	{ METHOD_POST, "/grpc.health.v1.Health/Check", .flags = ROUTE_PROBE, .dialects = DIALECT_ETCD,
	    .call = &etcd_unary_call, .data = &etcd_health_check },
	/* As a stream, because its client may wait for an answer before it ends the request. */
	{ METHOD_ANY, "*", .flags = ROUTE_STREAM, .call = &unserved_call },
	{ .pattern = NULL },
};

const struct dialect etcd = { .name = "etcd",
	.routes = etcd_routes,
	.refuse = grpc_refuse,
	.body_bytes_max = GRPC_PREFIX_BYTES + GRPC_MESSAGE_BYTES_MAX };
