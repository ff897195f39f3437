#include "common/text/url.h"
#include "worker/api/native/native.h"

#include <stdio.h>

#include "worker/api/condition.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/life.h"
#include "worker/api/native/range.h"
#include "worker/api/native/result.h"
#include "common/text/text.h"
#include "common/text/timestamp.h"

enum err native_take_key(struct operation *op, struct bytes rest)
{
	if (!text_percent_decode(rest, false, &op->key))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "in the key a %% is not followed by two hexadecimal digits");
	return operation_check_key(op, buf_bytes(&op->key), true);
}

/* Begins a write of one key. The caller adds the step. */
static enum err begin_write(struct bytes rest, struct operation *op)
{
	enum err e;

	op->kind = REQUEST_WRITE;
	if ((e = native_take_key(op, rest)) != ERR_OK)
		return e;
	operation_begin_steps(op);
	return ERR_OK;
}

enum err native_parse_put(const struct request *q, struct bytes rest, struct operation *op)
{
	const struct bytes *type = request_header(q, "content-type");
	struct kv_step put = { .kind = STEP_PUT, .value = q->body };
	enum err e;

	if ((e = operation_check_value(op, q->body.size)) != ERR_OK ||
	    (e = life_of_query(op, &put)) != ERR_OK || (e = begin_write(rest, op)) != ERR_OK)
		return e;
	if (type != NULL && type->size > KV_CONTENT_TYPE_BYTES_MAX)
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "the Content-Type has %zu bytes, the limit is %d", type->size, KV_CONTENT_TYPE_BYTES_MAX);
	put.key = buf_bytes(&op->key);
	kv_step_set_flags(&put, op->parameters.flags);
	if (type != NULL)
		put.content_type = *type;
	kv_step_put(&op->txn, &put);
	operation_end(op);
	return ERR_OK;
}

void native_render_put(const struct answer *a, struct response *out)
{
	struct kv_step_result step;

	if (!native_first_step(a, &step)) {
		native_render_malformed(a, out);
		return;
	}
	response_etag(out, a->result.revision);
	buf_append_text(&out->own, "{\"revision\":");
	text_put_number(&out->own, a->result.revision);
	buf_append_text(&out->own, "}");
	native_finish_json(a, step.created == 1 ? 201 : 200, out);
}

enum err native_parse_delete(const struct request *q, struct bytes rest, struct operation *op)
{
	enum err e;

	(void)q;
	if ((e = begin_write(rest, op)) != ERR_OK)
		return e;
	kv_delete_step(&op->txn, buf_bytes(&op->key));
	operation_end(op);
	return ERR_OK;
}

static void render_only_step(const struct answer *a, enum kv_step_kind kind, struct response *out)
{
	const struct shape *shape = &a->note->shape;
	struct reader results = reader_of(a->result.steps);

	native_begin_body(out, shape->as_of != 0 ? shape->as_of : a->result.revision);
	native_end_body(a, native_put_result(&out->own, kind, shape, &results), out);
}

void native_render_delete(const struct answer *a, struct response *out)
{
	render_only_step(a, STEP_DELETE, out);
}

static enum err take_query_scope(struct operation *op)
{
	struct parameters *p = &op->parameters;
	enum err e = native_range_scope(op, (p->seen & PARAMETER_PREFIX) != 0,
	    (p->seen & (PARAMETER_FROM | PARAMETER_TO)) != 0, &p->extent.scope);

	return e != ERR_OK ? e : native_range_check_order(op);
}

enum err native_parse_delete_range(const struct request *q, struct bytes rest, struct operation *op)
{
	enum err e;

	(void)q;
	(void)rest;
	op->kind = REQUEST_WRITE;
	if ((op->parameters.seen & (PARAMETER_PREFIX | PARAMETER_FROM | PARAMETER_TO)) == 0)
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "the parameter prefix is missing, or from and to; an empty prefix means all keys");
	if ((e = take_query_scope(op)) != ERR_OK)
		return e;
	op->note.shape.more = op->parameters.extent.limit > 0;
	operation_begin_steps(op);
	e = native_add_delete(&op->txn, op, &op->note.shape, &op->parameters.extent);
	operation_end(op);
	return e;
}

void native_render_delete_range(const struct answer *a, struct response *out)
{
	render_only_step(a, STEP_DELETE_RANGE, out);
}

static enum err take_time_left(struct operation *op)
{
	enum err e = ERR_OK;

	if ((op->parameters.seen & PARAMETER_TTL) != 0)
		e = meaning_take_switch(op, op->parameters.ttl, "ttl of a GET", &op->note.time_left);
	if (op->note.time_left && (op->level == LEVEL_STALE || op->note.shape.as_of != 0))
		return operation_refuse(op, ERR_BAD_REQUEST,
		    "ttl=1 asks the leader about the present; leave out level=stale and revision");
	return e;
}

enum err native_parse_get(const struct request *q, struct bytes rest, struct operation *op)
{
	enum err e;

	op->kind = REQUEST_READ;
	if ((e = native_take_key(op, rest)) != ERR_OK || (e = condition_note(op, q)) != ERR_OK ||
	    (e = take_time_left(op)) != ERR_OK)
		return e;
	operation_begin_steps(op);
	native_add_get(&op->txn, op, &op->note.shape);
	if (op->note.time_left)
		kv_step_put(
		    &op->txn, &(struct kv_step){ .kind = STEP_TIME_LEFT, .key = buf_bytes(&op->key) });
	operation_end(op);
	return ERR_OK;
}

static void render_absent(const struct answer *a, struct response *out)
{
	buf_append_text(&out->own, "{\"error\":\"there is no such key\",\"code\":\"not_found\"}");
	native_finish_json(a, 404, out);
}

static void render_mismatch(struct answer a, uint64_t modify, struct response *out)
{
	a.error = ERR_CONDITION;
	a.result.present = modify;
	native_error(&a, out);
}

static void add_time_left(const struct answer *a, struct response *out)
{
	struct reader r = reader_of(a->result.steps);
	struct kv_step_result get, left;
	char text[32];

	if (!kv_step_result_get(&r, &get) || !kv_step_result_get(&r, &left) || left.expires == 0)
		return;
	snprintf(text, sizeof(text), "%llums", (unsigned long long)left.left_ms);
	response_header(out, "Holdfast-TTL", text);
}

static void add_name_header(const char *start, struct bytes name, struct response *out)
{
	if (name.size == 0)
		return;
	buf_append_text(&out->head, start);
	percent_encode(&out->head, name);
	buf_append_text(&out->head, "\r\n");
}

/* There is no Last-Modified, because caches would then keep the answer. */
static void add_byline_headers(struct bytes encoded, struct response *out)
{
	const struct byline byline = byline_of(encoded);
	const struct author author = byline_author(&byline);

	if (byline.wall_ms != 0) {
		buf_append_text(&out->head, "Holdfast-Time: ");
		timestamp_put(&out->head, byline.wall_ms);
		buf_append_text(&out->head, "\r\n");
	}
	add_name_header("Holdfast-By: ", author.name, out);
	add_name_header("Holdfast-By-Issuer: ", author.issuer, out);
}

void native_render_get(const struct answer *a, struct response *out)
{
	struct kv_step_result step;
	struct kv_record record;
	struct reader r;

	if (!native_first_step(a, &step)) {
		native_render_malformed(a, out);
		return;
	}
	if (step.count == 0) {
		render_absent(a, out);
		return;
	}
	r = reader_of(step.records);
	if (!kv_record_get(&r, &record)) {
		native_render_malformed(a, out);
		return;
	}
	out->status = condition_status(a->note, record.modify);
	if (out->status == 412) {
		render_mismatch(*a, record.modify, out);
		return;
	}
	native_headers(a, out);
	response_etag(out, record.modify);
	if (record.lease != 0)
		buf_printf(&out->head, "Holdfast-Lease: %lld\r\n", (long long)record.lease);
	if (record.flags != 0)
		response_header_number(out, "Holdfast-Flags", record.flags);
	if (a->note->time_left)
		add_time_left(a, out);
	if (out->status == 304)
		return;
	response_header_number(out, "Holdfast-Create-Revision", record.create);
	response_header_number(out, "Holdfast-Version", record.version);
	add_byline_headers(record.byline, out);
	if (record.content_type.size == 0 || !response_header_bytes(out, "Content-Type", record.content_type))
		buf_append_text(&out->head, "Content-Type: application/octet-stream\r\n");
	out->body = record.value;
}

enum err native_parse_list(const struct request *q, struct bytes rest, struct operation *op)
{
	enum err e;

	(void)q;
	(void)rest;
	op->kind = REQUEST_READ;
	if ((e = take_query_scope(op)) != ERR_OK)
		return e;
	operation_begin_steps(op);
	e = native_add_list(&op->txn, op, &op->note.shape, &op->parameters.extent);
	operation_end(op);
	return e;
}

void native_render_list(const struct answer *a, struct response *out)
{
	render_only_step(a, STEP_RANGE, out);
}
