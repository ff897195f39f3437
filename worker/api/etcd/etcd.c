#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/served.h"
#include "worker/api/etcd/rpc/message_cost.h"
#include "worker/api/etcd/rpc/transport.h"
#include "worker/api/etcd/unserved.h"

/* etcd's v3 API: the routes of gRPC and of the JSON gateway, both from method.def. */

static size_t framed_body_bytes_max(const struct limits *limits)
{
	return GRPC_PREFIX_BYTES + grpc_message_bytes_max(limits);
}

/* A message is larger in JSON: base64 adds a third, and the names and blanks add more. */
static size_t gateway_body_bytes_max(const struct limits *limits)
{
	return 2 * grpc_message_bytes_max(limits);
}

#define ROUTE(path, route_flags, ops, ...)                                                                   \
	{ METHOD_POST, path, .flags = (route_flags), .dialects = DIALECT_ETCD, .call = &(ops),               \
		.data = &(const struct grpc_method){ __VA_ARGS__ } },
#define UNARY(grpc, gateway, method, type)                                                                   \
	ROUTE(PATH(grpc, gateway), 0, etcd_unary_call, .unary = &(method),                                   \
	    .response = &etcd__##type##__descriptor)
#define CHUNKED(grpc, gateway, method, type)                                                                 \
	ROUTE(PATH(grpc, gateway), 0, etcd_unary_call, .streams = true, .unary = &(method),                  \
	    .response = &etcd__##type##__descriptor)
#define CALL(grpc, gateway, ops) ROUTE(PATH(grpc, gateway), 0, ops, .streams = false)
#define SERVER_STREAM(grpc, gateway, ops) ROUTE(PATH(grpc, gateway), 0, ops, .streams = true)
#define STREAM(grpc, gateway, ops) ROUTE(PATH(grpc, gateway), ROUTE_STREAM, ops, .streams = true)

static const struct route etcd_routes[] = {
#define PATH(grpc, gateway) grpc
#include "worker/api/etcd/method.def"
#undef PATH
	{ METHOD_POST, "/grpc.health.v1.Health/Check", .flags = ROUTE_PROBE, .dialects = DIALECT_ETCD,
	    .call = &etcd_unary_call,
	    .data = &(const struct grpc_method){ .unary = &etcd_health_check,
		.response = &etcd__health_response__descriptor } },
	{ METHOD_POST, "/grpc.health.v1.Health/Watch", .flags = ROUTE_PROBE | ROUTE_STREAM,
	    .dialects = DIALECT_ETCD, .call = &etcd_health_watch_call,
	    .data = &(const struct grpc_method){ .streams = true } },
	/* An unknown method is served as a stream, because its client may wait for an answer before it ends the request. */
	{ METHOD_ANY, "*", .flags = ROUTE_STREAM, .call = &unserved_grpc_call },
	{ .pattern = NULL },
};

_Static_assert(countof(etcd_routes) <= METRIC_CELLS_GRPC_METHOD, "each method has a cell");

const struct dialect etcd = { .name = "etcd",
	.routes = etcd_routes,
	.has_grpc_methods = true,
	.refuse = framing_refuse,
	.is_costly = message_is_costly,
	.body_bytes_max = framed_body_bytes_max };

static const struct route gateway_routes[] = {
#define PATH(grpc, gateway) gateway
#include "worker/api/etcd/method.def"
#undef PATH
	{ METHOD_ANY, "/v3/*", .flags = ROUTE_PLAIN, .call = &unserved_gateway_call,
	    .data = &(const struct grpc_method){ .streams = false } },
	{ .pattern = NULL },
};

const struct dialect etcd_gateway = { .name = "etcd's gateway",
	.routes = gateway_routes,
	.has_grpc_methods = true,
	.refuse = gateway_refuse,
	.path = gateway_path,
	.body_bytes_max = gateway_body_bytes_max };
