#include <sys/param.h>

#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/rpc/transport.h"

/* Runs a unary method (unary.h) as a call. The response is collected whole, because its size comes first. */

struct unary_run {
	struct grpc_call grpc;
	struct unary_call method;
	struct buf response;
};

static const struct grpc_method *method_of_call(const struct call *c)
{
	return c->match.route->data;
}

static void prepare_unary(struct call *c)
{
	struct unary_run *u = c->data;

	operation_clear(c->env->operation);
	u->method.op = c->env->operation;
	u->method.out = &u->response;
	u->method.room = MIN(call_room(c), UNARY_RESPONSE_BYTES_MAX) / grpc_transport_of(c)->growth;
	u->method.node = &c->env->node;
	u->method.tls = c->secure;
}

static void continue_unary(struct call *c, enum grpc_code code)
{
	struct unary_run *u = c->data;

	if (u->method.asks) {
		c->held = u->response.size + u->method.held;
		grpc_ask(c, NULL);
		return;
	}
	if (code == GRPC_OK) {
		c->out = u->response;
		u->response = (struct buf){ 0 };
		grpc_end_message(c, 0, method_of_call(c)->response);
	} else {
		buf_append(grpc_why(c), buf_bytes(&u->method.op->why));
		c->refusal = u->method.op->refusal;
	}
	unary_fini(&u->method);
	c->held = 0;
	grpc_finish(c, code);
}

static void begin_unary(struct call *c, const struct request *q)
{
	const struct bytes *authority = request_header(q, "host");
	const struct unary *method = method_of_call(c)->unary;
	struct bytes message;
	struct unary_run *u;

	if (!grpc_begin(c, q, sizeof(*u)) || !grpc_read_request(c, q, method->type, &message))
		return;
	u = c->data;
	prepare_unary(c);
	u->method.authority = authority != NULL ? *authority : bytes_text("");
	buf_extend(&u->response, GRPC_PREFIX_BYTES);
	continue_unary(c, unary_parse(method, &u->method, message));
	if (method == &etcd_authenticate && u->grpc.decoded.size > 0)
		explicit_bzero(u->grpc.decoded.data, u->grpc.decoded.size);
	buf_free(&u->grpc.decoded);
}

static void answer_unary(struct call *c, const struct call_answer *given)
{
	struct unary_run *u = c->data;
	struct about about = c->env->about(c);
	struct buf why = { 0 };
	struct answer a;

	if (given->from->error != ERR_OK && grpc_expire(c))
		return;
	a = dialect_decode(given->kind, given->from, &why);
	a.note = &c->note;
	a.about = &about;
	prepare_unary(c);
	continue_unary(c, unary_render(method_of_call(c)->unary, &u->method, &a));
	buf_free(&why);
}

static void tick_unary(struct call *c)
{
	grpc_expire(c);
}

static void end_unary(struct call *c)
{
	struct unary_run *u = c->data;

	unary_fini(&u->method);
	buf_free(&u->response);
	grpc_end(c);
}

const struct call_ops etcd_unary_call = {
	.begin = begin_unary,
	.answer = answer_unary,
	.tick = tick_unary,
	.head = grpc_render_head,
	.trailers = grpc_render_trailers,
	.end = end_unary,
};
