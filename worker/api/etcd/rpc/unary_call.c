#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/rpc/transport.h"

/* Runs a unary method (unary.h) as a call. The size of the response comes first. So that is collected in reserved room until it is
 * complete, or until the method announces its size. A CHUNKED method sends what it has after each answer. */

struct unary_run {
	struct grpc_call grpc;
	struct unary_call method;
	struct buf request; /* of a read that may take several answers, for beginning again; else empty */
	bool can_repeat; /* it is such a read */
	struct buf response; /* begins with room for gRPC's prefix */
	size_t passed; /* the bytes of `response` that the transport has taken */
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
	u->method.room = c->env->held_max;
	u->method.node = &c->env->node;
	u->method.tls = c->secure;
}

static void finish_unary(struct call *c, enum grpc_code code)
{
	struct unary_run *u = c->data;

	unary_fini(&u->method);
	buf_free(&u->response);
	call_release(c);
	c->held = 0;
	grpc_finish(c, code);
}

/* Gives the transport as much of the response as it takes in one turn. */
static void pass_response_part(struct call *c)
{
	struct unary_run *u = c->data;

	u->passed += grpc_put_part(c, &u->response, u->passed);
	c->has_more = u->passed < u->response.size;
	if (!c->has_more) {
		buf_free(&u->response);
		u->passed = 0;
	}
	c->held = u->response.size + u->method.held;
	if (!c->has_more && !u->method.asks)
		finish_unary(c, GRPC_OK);
}

static void stream_response(struct call *c)
{
	struct unary_run *u = c->data;

	if (!u->grpc.in_parts) {
		u->passed = GRPC_PREFIX_BYTES;
		grpc_begin_parts(c, method_of_call(c)->response,
		    (u->method.asks ? u->method.announced : u->response.size) - GRPC_PREFIX_BYTES);
	}
	/* From now on the client sets the pace, so the call should have no more than its page. */
	if (u->method.held <= c->env->held_free)
		call_release(c);
	if (u->method.asks)
		grpc_ask(c, NULL);
	pass_response_part(c);
}

static bool has_chunk(const struct call *c)
{
	const struct unary_run *u = c->data;

	return method_of_call(c)->streams && u->response.size > GRPC_PREFIX_BYTES;
}

static void send_response_chunk(struct call *c)
{
	struct unary_run *u = c->data;
	const struct bytes chunk = buf_bytes_from(&u->response, GRPC_PREFIX_BYTES);
	const size_t start = grpc_begin_message(c);

	proto_begin_field(&c->out, 1, chunk.size);
	buf_append(&c->out, chunk);
	grpc_end_message(c, start, method_of_call(c)->response);
	buf_free(&u->response);
	buf_extend(&u->response, GRPC_PREFIX_BYTES);
	u->can_repeat = false;
	c->held = u->method.held;
	if (u->method.asks)
		grpc_ask(c, NULL);
	else
		finish_unary(c, GRPC_OK);
}

static void continue_unary(struct call *c, enum grpc_code code)
{
	struct unary_run *u = c->data;

	c->spared = u->method.asks ? u->method.spared : 0;
	if (code != GRPC_OK) {
		buf_append(grpc_why(c), buf_bytes(&u->method.op->why));
		c->refusal = u->method.op->refusal;
		finish_unary(c, code);
	} else if (has_chunk(c)) {
		send_response_chunk(c);
	} else if (u->method.announced > 0 ||
		   (!u->method.asks && u->response.size > GRPC_PART_BYTES && grpc_transport_of(c)->encodes)) {
		stream_response(c);
	} else if (u->method.asks) {
		c->held = u->response.size + u->method.held;
		grpc_ask(c, NULL);
	} else {
		c->out = u->response;
		u->response = (struct buf){ 0 };
		grpc_end_message(c, 0, method_of_call(c)->response);
		finish_unary(c, GRPC_OK);
	}
}

static enum grpc_code parse_unary_request(struct call *c, struct bytes message)
{
	struct unary_run *u = c->data;

	prepare_unary(c);
	buf_extend(&u->response, GRPC_PREFIX_BYTES);
	return unary_parse(method_of_call(c)->unary, &u->method, message);
}

/* If there is no room for what the method has collected, it drops that and begins again when there is. */
static enum grpc_code reserve_for_unary(struct call *c)
{
	struct unary_run *u = c->data;
	size_t bytes = u->response.size + u->method.held;

	if (!u->can_repeat || has_chunk(c) || bytes <= c->env->held_free || call_reserve(c, bytes))
		return GRPC_OK;
	unary_fini(&u->method);
	buf_free(&u->response);
	u->method.authority = bytes_text("");
	return parse_unary_request(c, buf_bytes(&u->request));
}

static void begin_unary(struct call *c, const struct request *q)
{
	const struct bytes *authority = request_header(q, "host");
	const struct unary *method = method_of_call(c)->unary;
	struct bytes message;
	struct unary_run *u;
	enum grpc_code code;
	bool has_secret;

	if (!grpc_begin(c, q, sizeof(*u)) || !grpc_read_request(c, q, method->type, &message))
		return;
	u = c->data;
	u->method.authority = authority != NULL ? *authority : bytes_text("");
	code = parse_unary_request(c, message);
	u->can_repeat = u->method.asks && u->method.state != NULL && u->method.op->kind == REQUEST_READ &&
			!u->method.op->signs_in;
	if (u->can_repeat)
		buf_append(&u->request, message);
	has_secret = method == &etcd_authenticate || c->env->operation->has_plain;
	continue_unary(c, code);
	if (has_secret)
		buf_wipe(&u->grpc.decoded);
	buf_free(&u->grpc.decoded);
}

static void answer_unary(struct call *c, const struct call_answer *given)
{
	struct unary_run *u = c->data;
	struct about about = c->env->about(c);
	struct buf why = { 0 };
	struct answer a;
	enum grpc_code code;

	if (given->from->error != ERR_OK && grpc_expire(c))
		return;
	a = dialect_decode(given->kind, given->from, &why);
	a.note = &c->note;
	a.about = &about;
	prepare_unary(c);
	code = unary_render(method_of_call(c)->unary, &u->method, &a);
	continue_unary(c, u->method.asks && u->method.announced == 0 ? reserve_for_unary(c) : code);
	buf_free(&why);
}

static void flow_unary(struct call *c)
{
	const struct unary_run *u = c->data;

	if (u->grpc.in_parts && u->passed < u->response.size)
		pass_response_part(c);
}

static void tick_unary(struct call *c)
{
	grpc_expire(c);
}

static void end_unary(struct call *c)
{
	struct unary_run *u = c->data;

	unary_fini(&u->method);
	buf_free(&u->request);
	buf_free(&u->response);
	grpc_end(c);
}

const struct call_ops etcd_unary_call = {
	.begin = begin_unary,
	.answer = answer_unary,
	.flows = flow_unary,
	.tick = tick_unary,
	.head = grpc_render_head,
	.trailers = grpc_render_trailers,
	.end = end_unary,
};
