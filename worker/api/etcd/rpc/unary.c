#include "worker/api/etcd/rpc/unary.h"

#include <inttypes.h>

enum grpc_code unary_unpack(struct unary_call *c, struct proto_memory *memory,
    const ProtobufCMessageDescriptor *type, struct bytes message, void **out)
{
	if ((*out = proto_unpack(memory, type, message)) != NULL)
		return GRPC_OK;
	if (memory->exceeded)
		return etcd_fail(&c->op->why, ETCD_TOO_LARGE);
	buf_clear(&c->op->why);
	buf_printf(&c->op->why, "grpc: error unmarshalling request: it is no valid %s", type->short_name);
	return GRPC_INTERNAL;
}

enum grpc_code unary_parse(const struct unary *method, struct unary_call *c, struct bytes message)
{
	struct proto_memory memory = { 0 };
	void *request;
	enum grpc_code code = unary_unpack(c, &memory, method->type, message, &request);

	c->asks = true;
	if (code == GRPC_OK)
		code = method->parse(c, request);
	proto_memory_free(&memory);
	if (code == GRPC_OK && c->asks && c->op->kind == REQUEST_WRITE &&
	    message.size > c->op->limits->etcd_write_bytes)
		code = etcd_fail(&c->op->why, ETCD_TOO_LARGE);
	c->asks = c->asks && code == GRPC_OK;
	return code;
}

static bool is_expected_error(const struct unary *method, enum err e)
{
	for (size_t i = 0; i < countof(method->expected); i++)
		if (e == method->expected[i])
			return true;
	return false;
}

enum grpc_code unary_render(const struct unary *method, struct unary_call *c, const struct answer *a)
{
	enum grpc_code code;

	c->asks = false;
	if (a->error != ERR_OK && !is_expected_error(method, a->error))
		return etcd_fail_for(&c->op->why, a);
	code = method->render(c, a);
	if (code == GRPC_OK && c->asks && c->announced == 0 && c->out->size + c->held > c->room)
		code = etcd_fail_with(&c->op->why, GRPC_RESOURCE_EXHAUSTED,
		    "the response needs more than the %zu bytes that this node has for it ([limits] memory); "
		    "ask with a limit",
		    c->room);
	c->asks = c->asks && code == GRPC_OK;
	return code;
}

enum grpc_code unary_announce(struct unary_call *c, uint64_t rest)
{
	if (c->out->size + rest > UNARY_RESPONSE_BYTES_MAX)
		return etcd_fail_with(&c->op->why, GRPC_RESOURCE_EXHAUSTED,
		    "the response has %" PRIu64 " bytes, and a message of gRPC at most %" PRIu32
		    "; ask with a limit",
		    c->out->size + rest, UNARY_RESPONSE_BYTES_MAX);
	c->announced = c->out->size + rest;
	return GRPC_OK;
}

void unary_fini(struct unary_call *c)
{
	if (c->state != NULL)
		c->free_state(c->state);
	c->state = NULL;
	c->held = 0;
	c->spared = 0;
}

void unary_put_header(struct unary_call *c, uint64_t revision)
{
	const Etcd__Header header = unary_header(c, revision);

	proto_put_header(c->out, &header);
}

struct kv_step_result unary_first_step(const struct answer *a)
{
	struct reader r = reader_of(a->result.steps);
	struct kv_step_result step;

	return kv_step_result_get(&r, &step) ? step : (struct kv_step_result){ 0 };
}

void unary_ask_keys(struct unary_call *c, const struct pager *p, const struct kv_step *extra)
{
	pager_ask(p, extra, c->op);
	c->op->may_refuse = true;
	c->asks = true;
}

enum grpc_code unary_fail_for_lost_revision(struct unary_call *c)
{
	return etcd_fail_with(&c->op->why, GRPC_UNAVAILABLE,
	    "the revision of this range was dropped while it was read ([window]); repeat it");
}

enum grpc_code unary_receive_keys(
    struct unary_call *c, struct pager *p, const struct answer *a, struct kv_step_result *extra)
{
	if (pager_has_lost_revision(p, a))
		return unary_fail_for_lost_revision(c);
	if (a->error != ERR_OK)
		return etcd_fail_for(&c->op->why, a);
	*extra = pager_receive(p, &a->result);
	/* /v1 would list the keys that are granted. etcd's clients could not tell that from the whole. */
	if (p->page.partial || extra->partial) {
		c->op->refusal = ERR_FORBIDDEN;
		return etcd_fail(&c->op->why, ETCD_PERMISSION_DENIED);
	}
	return GRPC_OK;
}
