#include "worker/api/json/json_body.h"
#include "worker/api/json/json_field.h"
#include "worker/api/native/native.h"
#include "worker/api/native/life.h"
#include "worker/api/native/result.h"
#include "worker/api/native/step.h"

/* A batch that is being parsed: a JSON array of steps, each with put or delete, and optionally "if". */
struct batch {
	struct operation *op;
	struct buf guards, steps; /* separate, because an operation has all guards before all steps */
	struct buf list; /* the number of each guard's step, as u32 */
	struct buf value;
};

static enum err refuse_batch(const struct batch *b, const char *why)
{
	return operation_refuse(b->op, ERR_BAD_REQUEST, "%s", why);
}

static enum err take_condition(struct batch *b, size_t step, json_t *condition)
{
	json_t *modify = json_object_get(condition, "modify"), *absent = json_object_get(condition, "absent");
	uint8_t number[4];

	if (condition == NULL)
		return ERR_OK;
	if (json_object_size(condition) != 1 || (modify == NULL && absent == NULL))
		return refuse_batch(b, "if is {\"modify\":N} or {\"absent\":true}");
	if (absent != NULL && !json_is_true(absent))
		return refuse_batch(b, "absent must be true");
	if (modify != NULL && (!json_is_integer(modify) || json_integer_value(modify) <= 0))
		return refuse_batch(b, "modify must be a revision: a number, at least 1");
	if (absent != NULL)
		kv_guard(&b->guards, GUARD_ABSENT, buf_bytes(&b->op->key), 0);
	else
		kv_guard(
		    &b->guards, GUARD_MODIFY, buf_bytes(&b->op->key), (uint64_t)json_integer_value(modify));
	wire_store_u32(number, (uint32_t)step);
	buf_append(&b->list, bytes_of(number, sizeof(number)));
	return ERR_OK;
}

static enum err take_batch_put(struct batch *b, json_t *put)
{
	struct kv_step step = { .kind = STEP_PUT, .key = buf_bytes(&b->op->key) };
	enum err e;

	if ((e = field_value(b->op, put, &b->value)) != ERR_OK ||
	    (e = life_of_object(b->op, put, &step)) != ERR_OK ||
	    (e = field_flags(b->op, put, &step)) != ERR_OK)
		return e;
	step.value = buf_bytes(&b->value);
	kv_step_put(&b->steps, &step);
	return ERR_OK;
}

static enum err take_step(struct batch *b, size_t number, json_t *step)
{
	json_t *put = json_object_get(step, "put"), *delete = json_object_get(step, "delete");
	json_t *condition = json_object_get(step, "if"), *inside = put != NULL ? put : delete;
	const char *names = put != NULL ? FIELDS_KEY ", value, value64, ttl, lease, flags" : FIELDS_KEY;
	enum err e;

	if (json_object_size(step) != (condition != NULL ? 2 : 1) || (put != NULL) == (delete != NULL))
		return refuse_batch(b, "a step must be an object with put or delete, and optionally if");
	native_drop_byline(put);
	if ((e = field_check_names(b->op, inside, names)) != ERR_OK ||
	    (e = field_key(b->op, inside)) != ERR_OK || (e = take_condition(b, number, condition)) != ERR_OK)
		return e;
	if (put == NULL) {
		kv_delete_step(&b->steps, buf_bytes(&b->op->key));
		return ERR_OK;
	}
	return take_batch_put(b, put);
}

static enum err take_steps(struct batch *b, json_t *steps)
{
	size_t count = json_array_size(steps);
	enum err e = ERR_OK;

	if (count == 0)
		return operation_refuse(
		    b->op, ERR_BAD_REQUEST, "a batch must be a JSON array of at least one step");
	if (count > KV_TXN_STEPS_MAX)
		return operation_refuse(b->op, ERR_TOO_LARGE, "the batch has %zu steps, the limit is %d",
		    count, KV_TXN_STEPS_MAX);
	for (size_t i = 0; i < count; i++)
		if ((e = take_step(b, i, json_array_get(steps, i))) != ERR_OK)
			return operation_refuse(b->op, e, "step %zu: %s", i, buf_text(&b->op->why));
	return ERR_OK;
}

static enum err parse_document(struct batch *b, struct bytes body)
{
	json_t *document;
	enum err e = json_body(body, JSON_ALLOW_NUL, b->op, &document);

	if (e != ERR_OK)
		return e;
	e = take_steps(b, document);
	json_decref(document);
	return e;
}

enum err native_parse_batch(const struct request *q, struct bytes rest, struct operation *op)
{
	struct batch b = { .op = op };
	enum err e;

	(void)rest;
	op->kind = REQUEST_WRITE;
	if ((e = parse_document(&b, q->body)) == ERR_OK) {
		operation_begin_guards(op);
		buf_append(&op->txn, buf_bytes(&b.guards));
		operation_begin_steps(op);
		buf_append(&op->txn, buf_bytes(&b.steps));
		operation_end(op);
		op->note.list = b.list.size > 0 ? blob_new(buf_bytes(&b.list)) : NULL;
	}
	buf_free(&b.guards);
	buf_free(&b.steps);
	buf_free(&b.list);
	buf_free(&b.value);
	return e;
}

void native_render_batch(const struct answer *a, struct response *out)
{
	struct reader results = reader_of(a->result.steps), ahead = results;
	struct kv_step_result step;
	bool good = true;

	native_begin_body(out, a->result.revision);
	buf_append_text(&out->own, "\"results\":[");
	for (size_t i = 0; good && ahead.left > 0; i++) {
		buf_append_text(&out->own, i == 0 ? "{" : ",{");
		good = kv_step_result_get(&ahead, &step) &&
		       native_put_result(&out->own, step.kind == STEP_PUT ? STEP_PUT : STEP_DELETE,
			   &a->note->shape, &results);
		buf_append_text(&out->own, "}");
	}
	buf_append_text(&out->own, "]");
	native_end_body(a, good, out);
}
