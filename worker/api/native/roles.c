#include "common/text/text.h"
#include "common/text/url.h"
#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/grants.h"
#include "worker/api/native/range.h"
#include "worker/api/native/result.h"

/* The routes under /v1/roles. */

static enum err take_role_name(struct operation *op, struct bytes rest)
{
	if (text_percent_decode(rest, false, &op->key) && kv_user_name_is_valid(buf_bytes(&op->key)) &&
	    text_is_utf8(buf_bytes(&op->key)))
		return ERR_OK;
	return operation_refuse(op, ERR_BAD_REQUEST,
	    "the name of a role is text of 1 to %d bytes, and begins with neither a blank nor !",
	    KV_USER_NAME_BYTES_MAX);
}

static enum err take_role_body(struct operation *op, json_t *body)
{
	enum err e = grants_take(op, json_object_get(body, "grants"), true, &op->after);

	if (e == ERR_OK)
		operation_of_step(op, REQUEST_WRITE,
		    &(struct kv_step){
			.kind = STEP_PUT_ROLE, .key = buf_bytes(&op->key), .value = buf_bytes(&op->after) });
	return e;
}

enum err native_parse_role(const struct request *q, struct bytes rest, struct operation *op)
{
	const bool deletes = q->method == METHOD_DELETE;
	enum err e = take_role_name(op, rest);

	if (e != ERR_OK)
		return e;
	if (q->method == METHOD_PUT)
		return field_take_body(op, q->body, "grants", take_role_body);
	operation_of_step(op, deletes ? REQUEST_WRITE : REQUEST_READ,
	    &(struct kv_step){
		.kind = deletes ? STEP_DELETE_ROLE : STEP_GET_ROLE, .key = buf_bytes(&op->key) });
	return ERR_OK;
}

enum err native_parse_roles(const struct request *q, struct bytes rest, struct operation *op)
{
	(void)q;
	(void)rest;
	operation_of_step(op, REQUEST_READ,
	    &(struct kv_step){ .kind = STEP_LIST_ROLES,
		.after = buf_bytes(&op->after),
		.limit = native_page_limit(&op->parameters.extent) });
	return ERR_OK;
}

/* Appends the next role as an object that is still open, and returns its name. */
static struct bytes open_json_role(struct buf *to, struct reader *records)
{
	struct kv_principal role;

	kv_principal_get(records, &role);
	buf_append_text(to, "{");
	native_put_bytes(to, "name", role.name);
	buf_append_text(to, ",\"grants\":");
	records->bad |= !grants_put_json(to, role.grants);
	return role.name;
}

void native_render_role(const struct answer *a, struct response *out)
{
	struct kv_step_result step;
	bool good = native_first_step(a, &step);
	struct reader records = reader_of(step.records);

	open_json_role(&out->own, &records);
	good = good && reader_done(&records);
	native_end_body(a, good, out);
	if (good && step.created != 0)
		out->status = 201;
}

void native_render_roles(const struct answer *a, struct response *out)
{
	struct kv_step_result page;
	const bool good = native_first_step(a, &page);
	struct reader records = reader_of(page.records);
	struct bytes last = { 0 };

	buf_append_text(&out->own, "{\"roles\":[");
	for (uint64_t i = 0; i < page.count && !records.bad; i++) {
		buf_append_text(&out->own, i == 0 ? "" : ",");
		last = open_json_role(&out->own, &records);
		buf_append_text(&out->own, "}");
	}
	native_end_page(&out->own, page.more != 0, last);
	native_end_body(a, good && reader_done(&records), out);
}
