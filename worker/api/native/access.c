#include <string.h>

#include "common/text/timestamp.h"
#include "common/text/url.h"
#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/grants.h"
#include "worker/api/native/principal_json.h"
#include "worker/api/native/range.h"
#include "worker/api/native/result.h"

/* The routes under /v1/access. */

/* --- requests --- */

static enum err take_principal_name(struct operation *op, struct bytes rest)
{
	if (text_percent_decode(rest, false, &op->key) && kv_name_is_valid(buf_bytes(&op->key)))
		return ERR_OK;
	return operation_refuse(op, ERR_BAD_REQUEST,
	    "the name of a principal has 1 to %d letters, digits and . _ - @, and begins with a letter or a "
	    "digit",
	    KV_NAME_BYTES_MAX);
}

static enum err take_certificate_name(struct operation *op, json_t *member, struct bytes *name)
{
	*name = field_text(member);
	if (member != NULL && (name->size == 0 || bytes_has(*name, '\0')))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "certificate must be a name in a client certificate");
	if (name->size > KV_CERTIFICATE_BYTES_MAX)
		return operation_refuse(op, ERR_TOO_LARGE, "certificate has %zu bytes, the limit is %d",
		    name->size, KV_CERTIFICATE_BYTES_MAX);
	return ERR_OK;
}

static enum err take_new_password(struct operation *op, json_t *member, struct bytes *hash)
{
	if (member == NULL)
		return ERR_OK;
	if (!json_is_string(member))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "password must be a text; an empty one removes it");
	*hash = bytes_text(field_text(member).size == 0 ? KV_NO_PASSWORD : OPERATION_HASH_PLACEHOLDER);
	return field_text(member).size == 0 ? ERR_OK : operation_take_password(op, field_text(member));
}

static void make_principal_step(struct operation *op, const struct kv_principal *p, uint16_t options)
{
	struct kv_step step = { .kind = STEP_PUT_PRINCIPAL,
		.flags = KV_EXTENDED,
		.options = options,
		.key = buf_bytes(&op->key) };
	struct buf value = { 0 };

	kv_principal_put(&value, p);
	step.value = buf_bytes(&value);
	operation_of_step(op, REQUEST_WRITE, &step);
	buf_free(&value);
}

static enum err take_token_expiry(struct operation *op, json_t *member, struct kv_principal *p)
{
	if (member == NULL)
		return ERR_OK;
	p->traits |= TRAIT_EXPIRES;
	if (json_is_null(member) ||
	    (timestamp_parse(field_text(member), &p->expires_ms) && p->expires_ms != 0))
		return ERR_OK;
	return operation_refuse(
	    op, ERR_BAD_REQUEST, "expires must be a time such as 2026-12-26T17:03:09Z, or null for never");
}

/* A body that is only about the token leaves all else as it is. */
static uint16_t choose_token_options(json_t *body)
{
	const bool has_token = json_object_get(body, "token") != NULL,
		   has_expiry = json_object_get(body, "expires") != NULL;

	if (json_object_size(body) == 0 || json_object_size(body) > (size_t)has_token + has_expiry)
		return has_token ? KV_NEW_TOKEN : 0;
	return has_token ? KV_TOKEN_ONLY : KV_TOKEN_ONLY | KV_KEEP_TOKEN;
}

static enum err take_principal_body(struct operation *op, json_t *body)
{
	json_t *token = json_object_get(body, "token");
	const bool wants_none = token != NULL && field_is(token, "none");
	const uint16_t options = choose_token_options(body);
	struct kv_principal p = { 0 };
	bool admin = false;
	enum err e;

	if ((e = field_switch(op, body, "admin", &admin)) != ERR_OK ||
	    (e = take_certificate_name(op, json_object_get(body, "certificate"), &p.certificate)) != ERR_OK ||
	    (e = grants_take(op, json_object_get(body, "grants"), false, &op->after)) != ERR_OK ||
	    (e = principal_take_roles(op, json_object_get(body, "roles"), &p.roles)) != ERR_OK ||
	    (e = take_new_password(op, json_object_get(body, "password"), &p.password)) != ERR_OK ||
	    (e = take_token_expiry(op, json_object_get(body, "expires"), &p)) != ERR_OK)
		return e;
	if (token != NULL && !field_is(token, "new") && !wants_none)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "token must be \"new\"; only the server makes tokens");
	if (wants_none && p.expires_ms != 0)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "expires applies only to a token, not to a certificate or password");
	if (!bytes_equal(buf_bytes(&op->key), bytes_text(KV_ANONYMOUS)))
		p.digest = bytes_of(
		    op->new_digest.bytes, wants_none || (options & KV_KEEP_TOKEN) != 0 ? 0 : KV_DIGEST_BYTES);
	else if (admin || token != NULL || p.certificate.size > 0 || kv_principal_is_extended(&p))
		return operation_refuse(op, ERR_BAD_REQUEST, KV_ANONYMOUS " can have only grants");
	p.traits |= wants_none && options == KV_NEW_TOKEN ? TRAIT_NO_TOKEN : 0;
	p.admin = admin;
	p.grants = buf_bytes(&op->after);
	make_principal_step(op, &p, options);
	return ERR_OK;
}

enum err native_parse_put_principal(const struct request *q, struct bytes rest, struct operation *op)
{
	enum err e = take_principal_name(op, rest);

	return e != ERR_OK
		   ? e
		   : field_take_body(op, q->body,
			 "grants, admin, certificate, token, roles, password, expires", take_principal_body);
}

static enum err ask_about_principal(
    struct operation *op, enum request_kind kind, struct bytes name, uint8_t step)
{
	enum err e = take_principal_name(op, name);

	if (e == ERR_OK)
		operation_of_step(op, kind, &(struct kv_step){ .kind = step, .key = buf_bytes(&op->key) });
	return e;
}

enum err native_parse_get_principal(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	return ask_about_principal(op, REQUEST_READ, rest, STEP_GET_PRINCIPAL);
}

enum err native_parse_delete_principal(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	return ask_about_principal(op, REQUEST_WRITE, rest, STEP_DELETE_PRINCIPAL);
}

enum err native_parse_get_access(const struct request *q, struct bytes rest, struct operation *op)
{
	struct kv_step page = { .kind = STEP_LIST_PRINCIPALS,
		.after = buf_bytes(&op->after),
		.limit = native_page_limit(&op->parameters.extent) };

	(void)q;
	(void)rest;
	op->kind = REQUEST_READ;
	operation_begin_steps(op);
	kv_step_put(&op->txn, &(struct kv_step){ .kind = STEP_GET_ACCESS });
	kv_step_put(&op->txn, &page);
	operation_end(op);
	return ERR_OK;
}

static enum err take_access_switch(struct operation *op, json_t *body)
{
	json_t *enabled = json_object_get(body, "enabled");

	if (!json_is_boolean(enabled))
		return operation_refuse(op, ERR_BAD_REQUEST, "enabled must be true or false");
	op->note.enables = json_is_true(enabled);
	operation_of_step(op, REQUEST_WRITE,
	    &(struct kv_step){ .kind = STEP_SET_ACCESS, .flags = KV_EXTENDED, .number = op->note.enables });
	return ERR_OK;
}

enum err native_parse_set_access(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)rest;
	return field_take_body(op, q->body, "enabled", take_access_switch);
}

/* --- answers --- */

/* Appends the next principal as an object that is still open, and returns its name. */
static struct bytes open_json_principal(struct buf *to, struct reader *records)
{
	struct kv_principal p;

	kv_principal_get(records, &p);
	records->bad |= !principal_open_json(to, &p);
	return p.name;
}

static void put_new_token(const char *token, struct response *out)
{
	buf_append_text(&out->own, ",\"token\":\"");
	/* Growing afterwards would leave a copy, and so would printf(). */
	buf_reserve_exactly(&out->own, strlen(token) + strlen("\"}\n"));
	buf_append_text(&out->own, token);
	buf_append_text(&out->own, "\"");
	out->secret = true;
}

void native_render_principal(const struct answer *a, struct response *out)
{
	struct kv_step_result step;
	bool good = native_first_step(a, &step);
	struct reader records = reader_of(step.records);

	open_json_principal(&out->own, &records);
	good = good && reader_done(&records);
	if (good && step.got_digest != 0 && a->note->new_token != NULL)
		put_new_token(a->note->new_token, out);
	native_end_body(a, good, out);
	if (good && step.created != 0)
		out->status = 201;
}

void native_render_delete_principal(const struct answer *a, struct response *out)
{
	buf_append_text(&out->own, "{\"deleted\":1");
	native_end_body(a, true, out);
}

static void begin_access_body(bool enabled, struct response *out)
{
	buf_append_text(&out->own, enabled ? "{\"enabled\":true" : "{\"enabled\":false");
}

void native_render_get_access(const struct answer *a, struct response *out)
{
	struct reader steps = reader_of(a->result.steps), records;
	struct kv_step_result state, page;
	struct bytes last = { 0 };

	kv_step_result_get(&steps, &state);
	kv_step_result_get(&steps, &page);
	records = reader_of(page.records);
	begin_access_body(state.enforced != 0, out);
	buf_append_text(&out->own, ",\"principals\":[");
	for (uint64_t i = 0; i < page.count && !records.bad; i++) {
		buf_append_text(&out->own, i == 0 ? "" : ",");
		last = open_json_principal(&out->own, &records);
		buf_append_text(&out->own, "}");
	}
	native_end_page(&out->own, page.more != 0, last);
	native_end_body(a, reader_done(&steps) && reader_done(&records), out);
}

void native_render_set_access(const struct answer *a, struct response *out)
{
	begin_access_body(a->note->enables, out);
	native_end_body(a, true, out);
}
