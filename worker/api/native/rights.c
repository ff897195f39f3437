#include "common/text/url.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/grants.h"
#include "worker/api/native/native.h"
#include "worker/api/native/principal_json.h"
#include "worker/api/native/result.h"

/* The routes that add and remove single rights, and /v1/whoami. */

/* --- grant and revoke --- */

/* The variant of the note is the kind of step. Any name is taken, because etcd's users have more than those of /v1. */
static enum err take_amendment(struct operation *op, json_t *body, enum kv_holder holder)
{
	struct kv_step step = { .kind = (uint8_t)op->note.variant,
		.flags = KV_EXTENDED,
		.key = buf_bytes(&op->key),
		.number = holder };
	struct kv_principal rights = { 0 };
	struct buf value = { 0 };
	bool admin = false;
	enum err e = ERR_OK;

	if ((e = field_switch(op, body, "admin", &admin)) != ERR_OK ||
	    (e = grants_take(op, json_object_get(body, "grants"), holder == HOLDER_ROLE, &op->after)) !=
		ERR_OK ||
	    (e = principal_take_roles(op, json_object_get(body, "roles"), &rights.roles)) != ERR_OK)
		return e;
	if (!admin && op->after.size + rights.roles.size == 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "name at least one %s",
		    holder == HOLDER_ROLE ? "grant" : "grant or role");
	if ((admin || rights.roles.size > 0) && bytes_equal(step.key, bytes_text(KV_ANONYMOUS)))
		return operation_refuse(op, ERR_BAD_REQUEST, KV_ANONYMOUS " can have only grants");
	rights.admin = admin;
	rights.grants = buf_bytes(&op->after);
	kv_principal_put(&value, &rights);
	step.value = buf_bytes(&value);
	operation_of_step(op, REQUEST_WRITE, &step);
	buf_free(&value);
	return ERR_OK;
}

static enum err take_principal_amendment(struct operation *op, json_t *body)
{
	return take_amendment(op, body, HOLDER_PRINCIPAL);
}

static enum err take_role_amendment(struct operation *op, json_t *body)
{
	return take_amendment(op, body, HOLDER_ROLE);
}

static enum err parse_amendment(const struct request *q, struct bytes name, enum kv_holder holder,
    enum kv_step_kind kind, struct operation *op)
{
	const bool of_role = holder == HOLDER_ROLE;

	if (!text_percent_decode(name, false, &op->key) || !kv_user_name_is_valid(buf_bytes(&op->key)))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "no %s can have this name", of_role ? "role" : "principal");
	op->note.variant = kind;
	return of_role ? field_take_body(op, q->body, "grants", take_role_amendment)
		       : field_take_body(op, q->body, "grants, roles, admin", take_principal_amendment);
}

enum err native_parse_principal_grant(const struct request *q, struct bytes rest, struct operation *op)
{
	return parse_amendment(q, rest, HOLDER_PRINCIPAL, STEP_ADD_RIGHTS, op);
}

enum err native_parse_principal_revoke(const struct request *q, struct bytes rest, struct operation *op)
{
	return parse_amendment(q, rest, HOLDER_PRINCIPAL, STEP_REMOVE_RIGHTS, op);
}

enum err native_parse_role_grant(const struct request *q, struct bytes rest, struct operation *op)
{
	return parse_amendment(q, rest, HOLDER_ROLE, STEP_ADD_RIGHTS, op);
}

enum err native_parse_role_revoke(const struct request *q, struct bytes rest, struct operation *op)
{
	return parse_amendment(q, rest, HOLDER_ROLE, STEP_REMOVE_RIGHTS, op);
}

void native_revoke_error(const struct answer *a, struct response *out)
{
	struct answer explained = *a;

	if (a->error == ERR_NOT_GRANTED)
		explained.text = bytes_text("it lacks one of these grants or roles, so nothing was revoked; "
					    "name a grant by the exact prefix, key or range that was given");
	native_error(&explained, out);
}

/* --- whoami --- */

enum err native_parse_whoami(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	op->note.variant = op->credential.size > 0 ? op->credential.data[0] : 0;
	operation_of_step(op, REQUEST_READ, &(struct kv_step){ .kind = STEP_WHOAMI });
	return ERR_OK;
}

static const char *name_credential_kind(unsigned kind)
{
	if (kind == CREDENTIAL_JWT)
		return "jwt";
	if (kind == CREDENTIAL_TOKEN)
		return "token";
	return kind == CREDENTIAL_CERTIFICATE ? "certificate" : "password";
}

void native_render_whoami(const struct answer *a, struct response *out)
{
	struct kv_step_result step = { 0 };
	struct kv_principal caller = { 0 };
	bool good = native_first_step(a, &step);
	struct reader records = reader_of(step.records);
	struct kv_person person = { 0 };
	struct kv_bearer bearer;
	const bool has_jwt = a->about != NULL && kv_credential_bearer(a->about->bearer, &bearer, &person);

	good = good && kv_principal_get(&records, &caller) && reader_done(&records);
	/* The expiry is that of the token, and the traits are for admins. */
	caller.expires_ms = a->note->variant == CREDENTIAL_TOKEN ? caller.expires_ms : 0;
	if (has_jwt && caller.number != 0)
		caller.expires_ms = bearer.expires_ms <= NATIVE_TIME_MS_MAX ? bearer.expires_ms : 0;
	caller.traits = 0;
	good = good && principal_open_json(&out->own, &caller);
	if (caller.number != 0) {
		buf_printf(&out->own, ",\"credential\":\"%s\"",
		    name_credential_kind(has_jwt ? CREDENTIAL_JWT : a->note->variant));
		native_put_person(
		    &out->own, (struct author){ has_jwt ? person.name : caller.name, person.issuer });
	}
	buf_printf(&out->own, ",\"sees_authors\":%s,\"access_control\":%s",
	    step.hides_authors ? "false" : "true", step.enforced != 0 ? "true" : "false");
	native_end_body(a, good, out);
}
