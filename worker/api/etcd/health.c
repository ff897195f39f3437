#include "worker/api/etcd/calls.h"

/* grpc.health.v1.Health.Check. A node is serving while it answers linearizable reads. */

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
	Etcd__HealthResponse response = ETCD__HEALTH_RESPONSE__INIT;

	response.status =
	    a->error == ERR_OK && a->status.served != 0 ? ETCD__SERVING__SERVING : ETCD__SERVING__NOT_SERVING;
	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

const struct unary etcd_health_check = { &etcd__health_request__descriptor, parse_health_check,
	render_health_check, { ERR_STARTING } };
