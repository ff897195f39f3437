#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/grpc.h"

/* Runs a unary method (unary.h) as a call. The response is collected whole, because its size comes first. */

struct unary_run {
	struct grpc_call grpc;
	struct unary_call method;
	struct buf response;
};

static void prepare_unary(struct call *c)
{
	struct unary_run *u = c->data;

	operation_clear(c->env->operation);
	u->method.op = c->env->operation;
	u->method.out = &u->response;
	u->method.room = grpc_room(c);
	u->method.cluster_id = c->env->node.cluster;
	u->method.member_id = c->env->node.member;
	u->method.raft_term = c->env->node.term;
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
		grpc_frame(u->response.data, u->response.size);
		c->out = u->response;
		u->response = (struct buf){ 0 };
	} else {
		buf_append(grpc_why(c), buf_bytes(&u->method.op->why));
	}
	unary_fini(&u->method);
	c->held = 0;
	grpc_finish(c, code);
}

static void begin_unary(struct call *c, const struct request *q)
{
	const struct bytes *authority = request_header(q, "host");
	struct bytes body = q->body, message;
	struct unary_run *u;

	if (!grpc_begin(c, q, sizeof(*u)))
		return;
	u = c->data;
	/* Further messages are ignored, as in etcd. */
	if (grpc_take_message(c, &body, GRPC_MESSAGE_BYTES_MAX, &message)) {
		prepare_unary(c);
		u->method.authority = authority != NULL ? *authority : bytes_text("");
		buf_extend(&u->response, GRPC_PREFIX_BYTES);
		continue_unary(c, unary_parse(c->match.route->data, &u->method, message));
	} else if (c->state == CALL_OPEN) {
		buf_append_text(grpc_why(c), body.size == 0 ? "EOF" : "unexpected EOF");
		grpc_finish(c, GRPC_UNKNOWN);
	}
}

static void answer_unary(struct call *c, const struct call_answer *told)
{
	struct unary_run *u = c->data;
	struct about about = c->env->about(c);
	struct buf why = { 0 };
	struct answer a;

	if (told->from->error != ERR_OK && grpc_expire(c))
		return;
	a = dialect_decode(told->kind, told->from, &why);
	a.note = &c->note;
	a.about = &about;
	prepare_unary(c);
	continue_unary(c, unary_render(c->match.route->data, &u->method, &a));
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
