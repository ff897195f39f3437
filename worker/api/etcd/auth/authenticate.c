#include <stdlib.h>

#include "worker/api/etcd/calls.h"
#include "worker/http/message/authorization.h"
#include "worker/signon/jwt.h"

/* Auth.Authenticate. A password gets the token of a login. A principal's own token serves as a password too. The client gets that
 * one back, so it never ends. So does a JWT, which ends at its own time. */

#define OWN_TOKEN_PREFIX "hf_"
#define OWN_TOKEN_BYTES 67

struct sign_in {
	bool repeated, has_password, is_stale;
	bool may_be_jwt; /* if it is none, it is tried as a password */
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

/* Returns false if the password can only be a token. */
static bool ask_to_log_in(struct unary_call *c, struct sign_in *s, bool is_stale)
{
	const struct kv_step step = { .kind = STEP_GET_LOGIN, .key = bytes_of(s->text, s->name_bytes) };
	const struct bytes password = password_of(s);

	if ((password.size == OWN_TOKEN_BYTES && bytes_begins(password, bytes_text(OWN_TOKEN_PREFIX))) ||
	    !kv_user_name_is_valid(step.key) || operation_take_password(c->op, password) != ERR_OK)
		return false;
	operation_of_step(c->op, REQUEST_READ, &step);
	s->is_stale = is_stale;
	c->op->level = is_stale ? LEVEL_STALE : LEVEL_LINEARIZABLE;
	c->asks = c->op->as_node = c->op->signs_in = c->op->may_refuse = true;
	return true;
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
	/* Clients log in before a serializable read too. A token for an outdated password is worthless once the node catches up. */
	s->may_be_jwt =
	    authorization_looks_like_jwt(password_of(s)) && jwt_has_form(password_of(s), JWT_BYTES_MAX);
	s->has_password = !s->may_be_jwt && ask_to_log_in(c, s, c->node->leaderless);
	return s->has_password ? GRPC_OK : ask_to_sign_in(c);
}

static enum grpc_code put_sign_in_token(struct unary_call *c, uint64_t revision, struct bytes token)
{
	Etcd__AuthenticateResponse response = ETCD__AUTHENTICATE_RESPONSE__INIT;
	Etcd__Header header = unary_header(c, revision);

	response.header = &header;
	response.token = proto_data(token);
	proto_pack(c->out, &response.base);
	return GRPC_OK;
}

/* An answer that still has its step had no hash to compare. */
static enum grpc_code render_login(struct unary_call *c, const struct answer *a)
{
	if (a->result.steps.size == 0)
		return put_sign_in_token(c, a->revision, a->principal);
	if (unary_first_step(a).records.size == 0)
		return etcd_fail(&c->op->why, ETCD_AUTH_NOT_ENABLED);
	c->op->refusal = ERR_UNAUTHENTICATED;
	return etcd_fail(
	    &c->op->why, unary_first_step(a).refuses_passwords ? ETCD_VERIFY_ONLY : ETCD_NO_PASSWORD_USER);
}

static enum grpc_code render_authenticate(struct unary_call *c, const struct answer *a)
{
	struct sign_in *s = c->state;

	/* A node that has just started does not trust its own state. Go's client gives its watches up if the login fails. */
	if (a->error == ERR_NO_LEADER)
		return s->is_stale && ask_to_log_in(c, s, false) ? GRPC_OK : etcd_fail_for(&c->op->why, a);
	if (s->has_password && a->error == ERR_OK)
		return render_login(c, a);
	if (a->token_too_long) {
		c->op->refusal = ERR_UNAUTHENTICATED;
		return etcd_fail_for(&c->op->why, a);
	}
	if (s->may_be_jwt && a->error == ERR_UNAUTHENTICATED) {
		s->may_be_jwt = false;
		if ((s->has_password = ask_to_log_in(c, s, c->node->leaderless)))
			return GRPC_OK;
	}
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
	return put_sign_in_token(c, a->revision, password_of(s));
}

const struct unary etcd_authenticate = { &etcd__authenticate_request__descriptor, parse_authenticate,
	render_authenticate, { ERR_UNAUTHENTICATED, ERR_NO_LEADER } };
