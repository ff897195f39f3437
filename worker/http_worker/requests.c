#include "worker/http_worker/requests.h"

#include "common/net/flow.h"
#include "worker/api/body_cost.h"
#include "worker/http_worker/access/browsers.h"
#include "worker/http_worker/access/credential.h"
#include "worker/http_worker/calls/dispatch.h"
#include "worker/http_worker/named_cluster.h"
#include "worker/http_worker/parser.h"

static bool looks_like_grpc(const struct exchange *x, const struct request *q)
{
	const struct bytes *type =
	    x->version == HTTP_2 && q->method == METHOD_POST ? request_header(q, "content-type") : NULL;
	const struct bytes grpc = bytes_text("application/grpc");

	return type != NULL && x->service->grpc != NULL && bytes_begins(*type, grpc) &&
	       (type->size == grpc.size || type->data[grpc.size] == '+' || type->data[grpc.size] == ';');
}

static bool is_served(const struct conf *conf, const struct exchange *x, const struct match *m)
{
	if (x->service->only != 0)
		return match_has(m, x->service->only);
	return conf->http_v1 || m->dialect != &native || match_has(m, ROUTE_PROBE);
}

static struct match find_plain_route(const struct http *h, const struct exchange *x, const struct request *q)
{
	const struct dialect *const gateway[] = { x->service->gateway, NULL };
	struct bytes path;
	struct match m;

	if (gateway[0] != NULL && h->worker->conf->etcd_gateway &&
	    (path = gateway[0]->path(q->path)).size > 0)
		return route_find(gateway, h->operation.spoken, q->method, path);
	m = route_find(x->service->dialects, h->operation.spoken, q->method, q->path);
	/* kubelet asks this port. It would kill a node that waits to take over from etcd, and kubeadm would roll it back. */
	if (x->service->only != 0 && match_has(&m, ROUTE_MONITORING) && !match_has(&m, ROUTE_LOCAL) &&
	    *metric_board_taking_over(h->worker->board))
		return route_find(x->service->dialects, h->operation.spoken, q->method, bytes_text("/livez"));
	return is_served(h->worker->conf, x, &m) ? m : (struct match){ .dialect = m.dialect };
}

/* The paths of gRPC have no common prefix, so the content type decides. But gRPC answers even a failure with 200, which any other
 * client takes for success. So its route for unknown methods must not get the paths of the other dialects. */
static struct match find_route(const struct http *h, const struct exchange *x, const struct request *q)
{
	const struct dialect *const grpc[] = { x->service->grpc, NULL };
	struct match call, plain;

	if (!looks_like_grpc(x, q))
		return find_plain_route(h, x, q);
	call = route_find(grpc, h->operation.spoken, q->method, q->path);
	if (call.route->method != METHOD_ANY)
		return call;
	plain = find_plain_route(h, x, q);
	return plain.methods != 0 || plain.silent != 0 ? plain : call;
}

/* Only the consensus worker knows the principals. So a protected probe asks it for the status, just to be judged. */
static bool is_local(const struct http *h, const struct match *m)
{
	return match_has(m, ROUTE_LOCAL) && (!match_has(m, ROUTE_PROBE) || dispatch_is_open_probe(h, m));
}

size_t request_body_max(void *arg, const struct exchange *x, const struct request *q, const char **option)
{
	struct http *h = arg;
	struct match m = find_route(h, x, q);

	return route_body_max(&m, &h->limits, option);
}

/* Routes that this process answers by itself, such as /livez, must not wait for the consensus worker. */
bool request_passes(void *arg, const struct exchange *x, const struct request *q)
{
	struct http *h = arg;
	struct match m = find_route(h, x, q);

	return is_local(h, &m);
}

bool request_streams(void *arg, const struct exchange *x, const struct request *q)
{
	struct match m;

	if (!looks_like_grpc(x, q) &&
	    (x->service->gateway == NULL || x->service->gateway->path(q->path).size == 0))
		return false;
	m = find_route(arg, x, q);
	return match_has(&m, ROUTE_STREAM);
}

/* `which` is the limit that refuses, or LIMIT_NONE. */
static void turn_away(struct http *h, struct exchange *x, const struct request *q, enum limit which,
    enum err e, struct bytes why)
{
	x->refused_by = which;
	request_refuse(h, x, q, e, why, &h->response);
	exchange_answer(x, &h->response);
}

/* Lets a trusted page read the answer. Returns true if the request was that page's preflight, which is answered then. */
static bool greet_page(struct http *h, struct exchange *x, const struct match *m, const struct request *q)
{
	browsers_share(h->worker->conf, q, &x->head);
	if (!browsers_preflight(h->worker->conf, q, &h->response))
		return false;
	meter_count(h->meter, m, h->response.status);
	exchange_answer(x, &h->response);
	return true;
}

static void parse_on_lane(struct http *h, struct exchange *x, const struct match *m, const struct request *q)
{
	if (!parser_take(h->parser, x, m, q))
		turn_away(h, x, q, LIMIT_BUFFERS, ERR_BUSY,
		    bytes_text(
			"too many requests of this address wait to be parsed ([limits] request_bytes); "
			"repeat it later"));
}

/* The call reads the request itself. */
static void begin_unparsed_call(
    struct http *h, struct exchange *x, const struct match *m, const struct request *q)
{
	if (body_is_costly(m, q->body))
		parse_on_lane(h, x, m, q);
	else
		calls_begin(h, x, m, q, 0);
}

/* The gateway takes any content type, so any page could send to it. */
static void begin_gateway_call(
    struct http *h, struct exchange *x, const struct match *m, const struct request *q)
{
	struct operation *op = &h->operation;
	enum err e;

	operation_clear(op);
	authorization_admit_bare(&x->authorization);
	if ((e = browsers_check(h->worker->conf, x, q, op)) != ERR_OK)
		turn_away(h, x, q, LIMIT_NONE, e, buf_bytes(&op->why));
	else if (!greet_page(h, x, m, q))
		begin_unparsed_call(h, x, m, q);
}

/* The route's parse function has left `e`, and h->operation. */
static void serve_parsed(
    struct http *h, struct exchange *x, const struct match *m, const struct request *q, enum err e)
{
	struct operation *op = &h->operation;
	struct about about;
	uint64_t cluster = 0;

	if (e == ERR_OK && (e = named_cluster_parse(q, op, &cluster)) == ERR_OK)
		e = browsers_check(h->worker->conf, x, q, op);
	if (e == ERR_OK && !is_local(h, m)) {
		calls_begin(h, x, m, q, cluster);
		return;
	}
	if (e == ERR_OK && cluster != 0 && h->env.node.cluster != 0 && cluster != h->env.node.cluster)
		e = ERR_OTHER_CLUSTER;
	about = calls_about(h, x->service);
	if (e == ERR_OK)
		dialect_render_local(m, &op->note, h->env.node.revision, &about, &h->response);
	else
		dialect_refuse(
		    m, &op->note, e, APPLIED_NO, buf_bytes(&op->why), h->env.node.revision, &h->response);
	audit_turned_away(h->audit, x, m, op, e);
	meter_answered(h->meter, m, h->response.status, span_ms(0));
	exchange_answer(x, &h->response);
}

static void on_parsed(struct http *h, const struct parsed *p)
{
	if (p->match.route->parse != NULL)
		serve_parsed(h, p->exchange, &p->match, p->request, p->error);
	else
		calls_adopt(h, p->exchange, p->request, &p->call);
}

void requests_start(struct http *h)
{
	h->parser = parser_new(h, on_parsed);
}

void request_begin(void *arg, struct exchange *x, const struct request *q)
{
	struct http *h = arg;
	struct match m = find_route(h, x, q);

	if (browsers_refuse_host(h->worker->conf, x, &m, q, &h->response)) {
		meter_count(h->meter, &m, h->response.status);
		exchange_answer(x, &h->response);
		return;
	}
	if (match_has(&m, ROUTE_STREAM) && seats_refuse_stream(&h->calls.seats, x, http_now(h))) {
		turn_away(h, x, q, LIMIT_STREAMS, ERR_BUSY, bytes_text(""));
		return;
	}
	if (m.dialect == x->service->gateway) {
		begin_gateway_call(h, x, &m, q);
		return;
	}
	/* A page cannot send the content type of gRPC to another site without asking first. */
	if (m.route != NULL && m.route->parse == NULL) {
		operation_clear(&h->operation);
		begin_unparsed_call(h, x, &m, q);
		return;
	}
	if (greet_page(h, x, &m, q))
		return;
	if (m.dialect->has_token_aliases)
		authorization_admit_aliases(&x->authorization, q->query);
	credential_check_login(h, x);
	h->operation.credential = credential_of(h, x);
	if (body_is_costly(&m, q->body))
		parse_on_lane(h, x, &m, q);
	else
		serve_parsed(h, x, &m, q, parser_parse_now(&m, q, &h->operation));
	/* It is borrowed from this exchange, and the next costly call of gRPC would copy it. */
	h->operation.credential = (struct bytes){ 0 };
}

void request_input(void *arg, uint64_t tag, struct bytes piece, bool last)
{
	(void)arg;
	calls_input(tag, piece, last);
}

void request_gone(void *arg, uint64_t tag)
{
	const struct http *h = arg;

	if (!parser_drop(h->parser, tag))
		calls_drop(tag);
}

void request_flows(void *arg, uint64_t tag)
{
	(void)arg;
	calls_flow(tag);
}

void request_refuse(void *arg, const struct exchange *x, const struct request *q, enum err e,
    struct bytes why, struct response *out)
{
	struct http *h = arg;
	struct match m = find_route(h, x, q);
	struct note note = { .write = match_is_write(&m, q->method) };

	if (x->refused_by != LIMIT_NONE)
		meter_refused(h->meter, &m, x->refused_by, flow_of_address(&x->source.ip),
		    (struct bytes){ 0 }, http_now(h));
	audit_turned_away(h->audit, x, &m, NULL, e);
	if (m.dialect->refuse != NULL) {
		meter_count(h->meter, &m, m.dialect->refuse(q, &h->limits, e, why, out));
	} else {
		dialect_refuse(&m, &note, e, APPLIED_NO, why, h->env.node.revision, out);
		meter_count(h->meter, &m, out->status);
	}
	browsers_share(h->worker->conf, q, &out->head);
}
