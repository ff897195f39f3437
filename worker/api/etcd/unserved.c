#include "worker/api/etcd/unserved.h"

#include "worker/api/etcd/rpc/transport.h"

#define SWITCHED_OFF "[http] dialects switches off the dialect etcd"

static const char *const known_paths[] = {
#define UNARY(grpc, ...) grpc,
#define CHUNKED UNARY
#define CALL UNARY
#define SERVER_STREAM UNARY
#define STREAM UNARY
#include "worker/api/etcd/method.def"
	"/grpc.health.v1.Health/Check",
};

#define KNOWN_PATHS countof(known_paths)

static void explain_unknown(struct buf *why, struct bytes path)
{
	const char *name = (const char *)path.data + 1, *slash = memchr(name, '/', path.size - 1);
	int size = (int)path.size - 1, service = slash == NULL ? size : (int)(slash - name);

	for (size_t i = 0; slash != NULL && i < KNOWN_PATHS; i++)
		if (bytes_begins(bytes_text(known_paths[i]), bytes_of(path.data, (size_t)service + 2))) {
			buf_printf(why, "unknown method %.*s for service %.*s", size - service - 1, slash + 1,
			    service, name);
			return;
		}
	buf_printf(why, "unknown service %.*s", service, name);
}

static void begin_unserved_grpc(struct call *c, const struct request *q)
{
	if (!grpc_begin(c, q, sizeof(struct grpc_call)))
		return;
	if (c->match.silent != 0)
		etcd_fail_with(grpc_why(c), GRPC_UNIMPLEMENTED, SWITCHED_OFF);
	else
		explain_unknown(grpc_why(c), q->path);
	grpc_finish(c, GRPC_UNIMPLEMENTED);
}

const struct call_ops unserved_grpc_call = {
	.begin = begin_unserved_grpc, .head = grpc_render_head, .end = grpc_end
};

/* etcd's gateway answers an unknown path or method in plain text, not in JSON. */
static void answer_in_text(struct call *c, int status)
{
	struct response *out = c->env->response;

	response_clear(out);
	out->status = status;
	response_header(out, "Content-Type", "text/plain; charset=utf-8");
	if (status == 405)
		response_header(out, "Allow", "POST");
	buf_printf(&out->own, "%s\n", status_reason(status));
	response_own_body(out);
	c->state = CALL_ANSWERED;
}

static void begin_unserved_gateway(struct call *c, const struct request *q)
{
	if (!grpc_begin(c, q, sizeof(struct grpc_call)))
		return;
	if (c->match.silent != 0)
		grpc_finish(c, etcd_fail_with(grpc_why(c), GRPC_NOT_FOUND, SWITCHED_OFF));
	else if ((c->match.methods & 1u << METHOD_POST) != 0)
		answer_in_text(c, 405);
	else
		answer_in_text(c, 404);
}

const struct call_ops unserved_gateway_call = {
	.begin = begin_unserved_gateway, .head = grpc_render_head, .end = grpc_end
};
