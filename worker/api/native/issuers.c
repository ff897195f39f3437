#include "common/text/json_doc.h"
#include "common/text/url.h"
#include "worker/api/json/json_field.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/native.h"
#include "worker/api/native/result.h"
#include "worker/http/message/authorization.h"
#include "worker/signon/issuer_json.h"
#include "worker/signon/jwt.h"
#include "worker/signon/verdict.h"

/* The routes under /v1/issuers, and the two that answer questions about JWTs: /v1/whois and /v1/sign-in. */

/* --- issuers --- */

static enum err take_issuer_body(struct operation *op, json_t *body)
{
	if (!issuer_from_json(body, &op->after, &op->why))
		return ERR_BAD_REQUEST;
	operation_of_step(op, REQUEST_WRITE,
	    &(struct kv_step){
		.kind = STEP_PUT_ISSUER, .key = buf_bytes(&op->key), .value = buf_bytes(&op->after) });
	op->note.list = blob_new(buf_bytes(&op->after));
	return ERR_OK;
}

/* A PUT ignores `name` and `fetch`, so that an issuer can be put back as it was read. */
enum err native_parse_issuer(const struct request *q, struct bytes rest, struct operation *op)
{
	const bool deletes = q->method == METHOD_DELETE;

	if (!text_percent_decode(rest, false, &op->key) || !kv_name_is_valid(buf_bytes(&op->key)))
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "the name of an issuer has up to %d letters, digits and . _ - @, and begins with a "
		    "letter or a digit",
		    KV_NAME_BYTES_MAX);
	if (q->method == METHOD_PUT)
		return field_take_body(op, q->body, ISSUER_MEMBERS ", name, fetch", take_issuer_body);
	operation_of_step(op, deletes ? REQUEST_WRITE : REQUEST_READ,
	    &(struct kv_step){
		.kind = deletes ? STEP_DELETE_ISSUER : STEP_GET_ISSUER, .key = buf_bytes(&op->key) });
	return ERR_OK;
}

enum err native_parse_issuers(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	operation_of_step(op, REQUEST_READ, &(struct kv_step){ .kind = STEP_LIST_ISSUERS });
	return ERR_OK;
}

/* Returns the next issuer, with what this node has fetched from it. */
static json_t *describe_next_issuer(const struct answer *a, struct reader *records)
{
	struct signon_report report;
	struct kv_issuer is;
	json_t *object, *fetch;

	kv_issuer_get(records, &is);
	if (!signon_find_report(a->about->issuer_reports, is.name, &report))
		report = (struct signon_report){ .is_pending = 1 };
	fetch = json_pack("{sbsI}", "pending", report.is_pending, "keys", (json_int_t)report.keys);
	if (report.problem.size > 0)
		doc_set_bytes(fetch, "problem", report.problem);
	object = issuer_to_json(&is);
	json_object_set_new(object, "fetch", fetch);
	return object;
}

static void finish_issuers(
    json_t *document, const struct answer *a, bool good, int status, struct response *out)
{
	if (good) {
		native_finish_document(document, a, status, out);
	} else {
		json_decref(document);
		native_render_malformed(a, out);
	}
}

void native_render_issuer(const struct answer *a, struct response *out)
{
	struct kv_step_result step = { 0 };
	const bool good = native_first_step(a, &step);
	struct reader records = reader_of(step.records);
	json_t *document = describe_next_issuer(a, &records);

	finish_issuers(document, a, good && reader_done(&records), step.created != 0 ? 201 : 200, out);
}

void native_render_issuers(const struct answer *a, struct response *out)
{
	struct kv_step_result step = { 0 };
	const bool good = native_first_step(a, &step);
	struct reader records = reader_of(step.records);
	json_t *list = json_array();

	while (records.left > 0 && !records.bad)
		json_array_append_new(list, describe_next_issuer(a, &records));
	finish_issuers(json_pack("{so}", "issuers", list), a, good && !records.bad, 200, out);
}

/* The note has the issuer as it was sent. */
void native_issuer_error(const struct answer *a, struct response *out)
{
	struct reader r = reader_of(blob_bytes(a->note->list));
	struct answer explained = *a;
	struct kv_rule rule = { 0 };
	struct buf text = { 0 };
	struct kv_issuer is;

	if (a->error == ERR_NO_PRINCIPAL && kv_issuer_get(&r, &is)) {
		r = reader_of(is.rules);
		for (uint64_t i = 0; i < a->result.present && !r.bad; i++)
			kv_rule_get(&r, &rule);
		buf_printf(&text, "rules[%llu].principal: there is no principal %.*s; create it first",
		    (unsigned long long)a->result.present - 1, (int)rule.principal.size,
		    (const char *)rule.principal.data);
		explained.text = buf_bytes(&text);
	}
	native_error(&explained, out);
	buf_free(&text);
}

/* --- whois --- */

/* The read only makes sure that the caller is an admin, and that this node knows the present issuers. */
static enum err take_whois_body(struct operation *op, json_t *body)
{
	const struct bytes token = jwt_text(body, "token");

	if (token.size == 0 || token.size > JWT_BYTES_MAX || bytes_has(token, 0))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "token must be a JWT of up to %zu bytes", JWT_BYTES_MAX);
	op->note.new_token = bytes_dup_text(token);
	operation_of_step(op, REQUEST_READ, &(struct kv_step){ .kind = STEP_GET_SETTINGS });
	return ERR_OK;
}

enum err native_parse_whois(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)rest;
	return field_take_body(op, q->body, "token", take_whois_body);
}

static void put_accepted_token(struct buf *to, const struct verdict *v)
{
	struct kv_bearer bearer = { 0 };
	struct kv_person person = { 0 };

	kv_credential_bearer(blob_bytes(v->credential), &bearer, &person);
	native_put_bytes(to, "principal", person.issuer.size > 0 ? v->principal : person.name);
	if (person.issuer.size > 0)
		native_put_number(to, ",\"rule\":", v->rule - 1);
	else
		native_put_number(to, ",\"auth_revision\":", person.stamp);
	native_put_person(to, (struct author){ person.name, person.issuer });
	if (bearer.expires_ms <= NATIVE_TIME_MS_MAX)
		native_put_time(to, ",\"expires\":", bearer.expires_ms);
}

void native_render_whois(const struct answer *a, struct response *out)
{
	struct verdict v = { 0 };

	verdict_reach(&v, a->about->signers, bytes_text(a->note->new_token), a->about->wall_clock());
	buf_printf(&out->own, "{\"accepted\":%s,", v.kind == JWT_ACCEPTED ? "true" : "false");
	if (v.issuer.size > 0) {
		native_put_bytes(&out->own, "issuer", v.issuer);
		buf_append_text(&out->own, ",");
	}
	if (v.kind == JWT_ACCEPTED)
		put_accepted_token(&out->own, &v);
	else
		native_put_bytes(&out->own, "reason", buf_bytes(&v.why));
	verdict_fini(&v);
	native_end_body(a, true, out);
}

/* --- sign-in --- */

json_t *native_list_sign_ins(const struct about *about)
{
	struct reader signers = reader_of(about->signers);
	json_t *list = json_array();
	struct signon_signer signer;
	struct signon_report report;
	struct kv_issuer is;

	while (signon_next_signer(&signers, &signer, &is)) {
		json_t *one;

		if (is.client_id.size == 0)
			continue;
		one = json_object();
		doc_set_bytes(one, "name", is.name);
		doc_set_bytes(one, "issuer", is.url);
		doc_set_bytes(one, "client_id", is.client_id);
		json_object_set_new(one, "scopes", issuer_list_scopes(&is));
		if (signon_find_report(about->issuer_reports, is.name, &report))
			json_object_update_new(one, jwt_parse_object(report.endpoints));
		json_array_append_new(list, one);
	}
	return list;
}

void native_render_sign_in(const struct answer *a, struct response *out)
{
	native_finish_document(json_pack("{so}", "issuers", native_list_sign_ins(a->about)), a, 200, out);
}
