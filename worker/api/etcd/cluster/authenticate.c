#include <stdlib.h>

#include "worker/api/etcd/calls.h"

/* Auth.Authenticate. A user is a principal, and its password is its token. The client gets that token back for its calls, so there
 * is no session that could expire, or that only one node knows. */

struct sign_in {
	bool repeated;
	size_t name_bytes, password_bytes;
	uint8_t text[]; /* both, one after the other */
};

static struct bytes password_of(const struct sign_in *s)
{
	return bytes_of(s->text + s->name_bytes, s->password_bytes);
}

static void free_sign_in(void *state)
{
	struct sign_in *s = state;

	explicit_bzero(s->text, s->name_bytes + s->password_bytes);
	free(s);
}

/* Every principal may ask for the status, which tells whether access control is on. */
static enum grpc_code ask_to_sign_in(struct unary_call *c)
{
	c->op->kind = REQUEST_STATUS;
	c->op->signs_in = true;
	c->op->may_refuse = true;
	c->op->password = password_of(c->state);
	c->asks = true;
	return GRPC_OK;
}

static enum grpc_code parse_authenticate(struct unary_call *c, const void *request)
{
	const Etcd__AuthenticateRequest *q = request;
	struct sign_in *s = xmalloc(sizeof(*s) + q->name.len + q->password.len);

	*s = (struct sign_in){ .name_bytes = q->name.len, .password_bytes = q->password.len };
	if (q->name.len > 0)
		memcpy(s->text, q->name.data, q->name.len);
	if (q->password.len > 0) {
		memcpy(s->text + q->name.len, q->password.data, q->password.len);
		explicit_bzero(q->password.data, q->password.len);
	}
	c->state = s;
	c->free_state = free_sign_in;
	return ask_to_sign_in(c);
}

static enum grpc_code render_authenticate(struct unary_call *c, const struct answer *a)
{
	Etcd__AuthenticateResponse response = ETCD__AUTHENTICATE_RESPONSE__INIT;
	Etcd__Header header = unary_header(c, a->revision);
	struct sign_in *s = c->state;

	if (a->error == ERR_OK && a->status.access == 0)
		return etcd_fail(&c->op->why, ETCD_AUTH_NOT_ENABLED);
	/* The node has learned of the principal while the request waited. */
	if (a->error == ERR_OK && a->principal.size == 0 && !s->repeated) {
		s->repeated = true;
		return ask_to_sign_in(c);
	}
	if (a->error != ERR_OK || s->name_bytes == 0 ||
	    !bytes_equal(a->principal, bytes_of(s->text, s->name_bytes))) {
		c->op->refusal = ERR_UNAUTHENTICATED;
		return etcd_fail(&c->op->why, ETCD_AUTH_FAILED);
	}
	response.header = &header;
	response.token = proto_data(password_of(s));
	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

const struct unary etcd_authenticate = { &etcd__authenticate_request__descriptor, parse_authenticate,
	render_authenticate, { ERR_UNAUTHENTICATED } };
