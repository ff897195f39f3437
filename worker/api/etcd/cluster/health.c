#include <sys/param.h>

#include "worker/api/etcd/calls.h"
#include "worker/api/etcd/rpc/grpc_stream.h"

/* grpc.health.v1.Health. A node is serving while it answers linearizable reads. */

/* How often a watch asks the consensus worker. Anybody may open many, so all together ask at most once a millisecond. */
#define WATCH_PROBE_MS 1000

static Etcd__HealthResponse health_of_answer(const struct answer *a)
{
	Etcd__HealthResponse response = ETCD__HEALTH_RESPONSE__INIT;

	response.status =
	    a->error == ERR_OK && a->status.served != 0 ? ETCD__SERVING__SERVING : ETCD__SERVING__NOT_SERVING;
	return response;
}

/* --- Check --- */

static enum grpc_code parse_health_check(struct unary_call *c, const void *request)
{
	if (((const Etcd__HealthRequest *)request)->service.len > 0) {
		buf_append_text(&c->op->why, "unknown service");
		return GRPC_NOT_FOUND;
	}
	c->op->kind = REQUEST_PROBE;
	return GRPC_OK;
}

static enum grpc_code render_health_check(struct unary_call *c, const struct answer *a)
{
	Etcd__HealthResponse response = health_of_answer(a);

	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

const struct unary etcd_health_check = { &etcd__health_request__descriptor, parse_health_check,
	render_health_check, { ERR_STARTING } };

/* --- Watch: the status, and then each change of it. It is a stream, so that it counts against the limit of those --- */

struct health_watch {
	struct grpc_stream stream;
	bool has_request;
	Etcd__Serving reported;
	struct instant probe_at; /* INSTANT_NEVER: a probe is under way, or none is needed */
};

static void report_health(struct call *c, Etcd__Serving status)
{
	Etcd__HealthResponse response = ETCD__HEALTH_RESPONSE__INIT;
	struct health_watch *w = c->data;

	if (status == w->reported)
		return;
	w->reported = response.status = status;
	grpc_put_message(c, &response.base);
}

static void probe_health(struct call *c)
{
	struct health_watch *w = c->data;

	w->probe_at = INSTANT_NEVER;
	operation_clear(c->env->operation);
	c->env->operation->kind = REQUEST_PROBE;
	grpc_ask(c, NULL);
}

static bool awaits_health_request(const struct call *c)
{
	return !((const struct health_watch *)c->data)->has_request;
}

/* By gRPC's protocol the stream stays open for an unknown service, too. */
static void on_health_request(struct call *c, const void *message)
{
	struct health_watch *w = c->data;

	w->has_request = true;
	if (((const Etcd__HealthRequest *)message)->service.len > 0)
		report_health(c, ETCD__SERVING__SERVICE_UNKNOWN);
	else
		probe_health(c);
}

static void begin_health_watch(struct call *c, const struct request *q)
{
	static const struct stream_method method = { &etcd__health_request__descriptor, awaits_health_request,
		on_health_request, .ends_with_input = false };

	grpc_stream_begin(c, q, &method, sizeof(struct health_watch));
	((struct health_watch *)c->data)->probe_at = INSTANT_NEVER;
	c->env->health_watches++;
}

/* Further messages are ignored, as in etcd. */
static void input_health_watch(struct call *c, struct bytes more, bool last)
{
	if (!awaits_health_request(c))
		return;
	grpc_stream_input(c, more, last);
	if (c->state == CALL_OPEN && last && awaits_health_request(c)) {
		buf_append_text(grpc_why(c), "EOF");
		grpc_finish(c, GRPC_UNKNOWN);
	}
}

/* An error of the node, such as a timeout, means that it is not serving. A refusal of the caller does not. */
static void answer_health_watch(struct call *c, const struct call_answer *probe)
{
	struct health_watch *w = c->data;
	struct buf why = { 0 };
	struct answer a = dialect_decode(probe->kind, probe->from, &why);

	w->probe_at =
	    instant_add(c->env->now(c), span_ms((int64_t)MAX(WATCH_PROBE_MS, c->env->health_watches)));
	if (a.error != ERR_OK && err_http(a.error) < 500)
		grpc_finish(c, etcd_fail_for(grpc_why(c), &a));
	else if (!grpc_expire(c))
		report_health(c, health_of_answer(&a).status);
	buf_free(&why);
}

static void tick_health_watch(struct call *c)
{
	const struct health_watch *w = c->data;

	grpc_stream_tick(c);
	if (c->state == CALL_OPEN && instant_passed(w->probe_at, c->env->now(c)))
		probe_health(c);
}

static void end_health_watch(struct call *c)
{
	c->env->health_watches--;
	grpc_stream_end(c);
}

const struct call_ops etcd_health_watch_call = {
	.begin = begin_health_watch,
	.input = input_health_watch,
	.answer = answer_health_watch,
	.tick = tick_health_watch,
	.stop = grpc_stream_stop,
	.head = grpc_render_head,
	.trailers = grpc_render_trailers,
	.end = end_health_watch,
};
