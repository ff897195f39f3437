#include "worker/http_worker/meters/grpc_meter.h"

#define CODE_CANCELED 1

static bool is_metered_call(const struct served_call *s)
{
	return s->http->worker->conf->etcd_metrics && s->call.match.dialect->has_grpc_methods &&
	       s->call.match.route->method == METHOD_POST;
}

static size_t cell_of_method(const struct served_call *s)
{
	return (size_t)(s->call.match.route - s->call.match.dialect->routes);
}

static void count_grpc_messages(struct served_call *s)
{
	struct metrics *m = s->http->worker->metrics;

	metric_add(&m->grpc_server_msg_received_total[cell_of_method(s)], s->call.messages_read);
	metric_add(&m->grpc_server_msg_sent_total[cell_of_method(s)], s->call.messages_put);
	s->call.messages_read = s->call.messages_put = 0;
}

void grpc_meter_begin(struct served_call *s, size_t received)
{
	if (is_metered_call(s))
		metric_add(&s->http->worker->metrics->grpc_server_started_total[cell_of_method(s)], 1);
	grpc_meter_bytes(s, received, 0);
}

void grpc_meter_bytes(struct served_call *s, size_t received, size_t sent)
{
	if (!is_metered_call(s))
		return;
	count_grpc_messages(s);
	metric_add(s->http->worker->metrics->etcd_network_client_grpc_received_bytes_total, received);
	metric_add(s->http->worker->metrics->etcd_network_client_grpc_sent_bytes_total, sent);
}

/* A call without a status has lost its client. */
void grpc_meter_end(struct served_call *s)
{
	const size_t code = s->call.status != 0 ? s->call.grpc_code : CODE_CANCELED;
	const struct worker *w = s->http->worker;

	if (!is_metered_call(s))
		return;
	count_grpc_messages(s);
	metric_add(&w->metrics->grpc_server_handled_total[cell_of_method(s) * METRIC_GRPC_CODES + code], 1);
	if (w->conf->etcd_handling_seconds)
		metric_observe_span(&w->metrics->grpc_server_handling_seconds[cell_of_method(s)],
		    instant_between(s->begun, http_now(s->http)));
}
