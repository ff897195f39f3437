#include <string.h>

#include "common/text/text.h"
#include "worker/api/json/json_body.h"
#include "worker/api/native/native.h"
#include "worker/api/native/answer.h"
#include "worker/api/native/compare.h"
#include "worker/api/native/result.h"
#include "worker/api/native/step.h"

#define STEPS_MAX 1000 /* and as many compares; both branches and nested transactions count */

/* A transaction that is being parsed. */
struct parser {
	struct operation *op;
	struct buf place; /* such as ".then[2].txn"; after an error, where it was found */
	struct buf past_place; /* of the first step that has a revision */
	struct buf outline; /* an array of struct outline */
	unsigned steps, compares, depth;
	bool writes;
};

static const struct step_form {
	const char *name;
	enum err (*take)(struct operation *op, json_t *step, struct buf *steps, struct outline *o);
	bool writes;
} step_forms[] = {
	{ "put", native_take_put, true },
	{ "delete", native_take_delete, true },
	{ "get", native_take_get, false },
	{ "list", native_take_list, false },
};

static enum err take_txn(struct parser *p, json_t *txn, struct buf *to);

static enum err count_txn_part(struct parser *p, unsigned *count, unsigned limit, const char *unit)
{
	if (++*count > limit)
		return operation_refuse(
		    p->op, ERR_TOO_LARGE, "the transaction has more than %u %s, the limit", limit, unit);
	return ERR_OK;
}

static enum err take_txn_compare(struct parser *p, json_t *compare, struct buf *guards)
{
	enum err e = count_txn_part(p, &p->compares, STEPS_MAX, "compares");

	return e != ERR_OK ? e : native_take_compare(p->op, compare, guards);
}

static enum err take_nested_txn(struct parser *p, json_t *txn, struct buf *steps)
{
	struct buf nested = { 0 };
	enum err e;

	buf_append_text(&p->place, ".txn");
	if ((e = take_txn(p, txn, &nested)) == ERR_OK)
		kv_step_put(steps, &(struct kv_step){ .kind = STEP_TXN, .value = buf_bytes(&nested) });
	buf_free(&nested);
	return e;
}

static enum err take_key_step(struct parser *p, const struct step_form *form, json_t *step, struct buf *steps)
{
	struct outline o = { 0 };
	enum err e;

	buf_printf(&p->place, ".%s", form->name);
	if ((e = form->take(p->op, step, steps, &o)) != ERR_OK)
		return e;
	buf_append(&p->outline, bytes_of(&o, sizeof(o)));
	p->writes = p->writes || form->writes;
	if (o.shape.as_of != 0 && p->past_place.size == 0)
		buf_append(&p->past_place, buf_bytes(&p->place));
	return ERR_OK;
}

static enum err take_txn_step(struct parser *p, json_t *step, struct buf *steps)
{
	const char *name = json_object_size(step) == 1 ? json_object_iter_key(json_object_iter(step)) : "";
	json_t *inside = json_object_get(step, name);
	enum err e;

	if ((e = count_txn_part(p, &p->steps, STEPS_MAX, "steps")) != ERR_OK)
		return e;
	if (strcmp(name, "txn") == 0)
		return take_nested_txn(p, inside, steps);
	for (size_t i = 0; i < countof(step_forms); i++)
		if (strcmp(name, step_forms[i].name) == 0)
			return take_key_step(p, &step_forms[i], inside, steps);
	return operation_refuse(p->op, ERR_BAD_REQUEST,
	    "a step must be an object with exactly one of put, delete, get, list, txn");
}

/* Turns an array into the next field of a kv_txn. An absent array counts as empty. */
static enum err take_txn_array(struct parser *p, json_t *txn, const char *name,
    enum err (*take)(struct parser *p, json_t *element, struct buf *to), struct buf *to)
{
	json_t *array = json_object_get(txn, name);
	size_t place = p->place.size, length_at = to->size;
	enum err e;

	if (array != NULL && !json_is_array(array))
		return operation_refuse(p->op, ERR_BAD_REQUEST, "%s must be an array", name);
	wire_put_u32(to, 0);
	for (size_t i = 0; i < json_array_size(array); i++) {
		buf_printf(&p->place, ".%s[%zu]", name, i);
		if ((e = take(p, json_array_get(array, i), to)) != ERR_OK)
			return e;
		p->place.size = place;
	}
	wire_store_u32(to->data + length_at, (uint32_t)(to->size - length_at - 4));
	return ERR_OK;
}

static enum err take_branch(struct parser *p, json_t *txn, const char *name, struct buf *to, uint16_t *size)
{
	unsigned before = p->steps;
	enum err e = take_txn_array(p, txn, name, take_txn_step, to);

	*size = (uint16_t)(p->steps - before);
	return e;
}

static enum err take_txn(struct parser *p, json_t *txn, struct buf *to)
{
	struct outline o = { .kind = STEP_TXN };
	size_t outline_at = p->outline.size;
	enum err e;

	buf_extend(&p->outline, sizeof(o));
	if ((e = count_txn_part(p, &p->depth, KV_SMALL_TXN_DEPTH_MAX, "levels of nesting")) != ERR_OK ||
	    (e = field_check_names(p->op, txn, "if, then, else")) != ERR_OK ||
	    (e = take_txn_array(p, txn, "if", take_txn_compare, to)) != ERR_OK ||
	    (e = take_branch(p, txn, "then", to, &o.then_size)) != ERR_OK ||
	    (e = take_branch(p, txn, "else", to, &o.else_size)) != ERR_OK)
		return e;
	memcpy(p->outline.data + outline_at, &o, sizeof(o));
	p->depth--;
	return ERR_OK;
}

static enum err refuse_at(struct operation *op, enum err e, struct buf *place, const char *why)
{
	return operation_refuse(op, e, "%s: %s", place->size > 0 ? buf_text(place) + 1 : "the body", why);
}

static enum err make_txn_write(struct parser *p)
{
	p->op->kind = REQUEST_WRITE;
	if ((p->op->parameters.seen & (PARAMETER_LEVEL | PARAMETER_REVISION)) != 0)
		return operation_refuse(p->op, ERR_BAD_REQUEST,
		    "level and revision are only for a transaction without put and delete");
	if (p->past_place.size > 0)
		return refuse_at(p->op, ERR_BAD_REQUEST, &p->past_place,
		    "revision is only for a transaction without put and delete");
	return ERR_OK;
}

static void make_txn_read(struct operation *op)
{
	op->kind = REQUEST_READ;
	op->note.write = false;
}

enum err native_parse_txn(const struct request *q, struct bytes rest, struct operation *op)
{
	json_t *document;
	struct parser p = { .op = op };
	enum err e;

	(void)rest;
	if ((e = json_body(q->body, JSON_ALLOW_NUL, op, &document)) != ERR_OK)
		return e;
	if ((e = take_txn(&p, document, &op->txn)) != ERR_OK)
		e = refuse_at(op, e, &p.place, buf_text(&op->why));
	else if (p.writes)
		e = make_txn_write(&p);
	else
		make_txn_read(op);
	if (e == ERR_OK)
		op->note.list = blob_new(buf_bytes(&p.outline));
	json_decref(document);
	buf_free(&p.place);
	buf_free(&p.past_place);
	buf_free(&p.outline);
	return e;
}

void native_render_txn(const struct answer *a, struct response *out)
{
	native_begin_body(out, a->result.revision);
	native_end_body(a, outline_put_result(&out->own, blob_bytes(a->note->list), &a->result), out);
}

/* The state machine reports a failed compare without `else` as an error. Here it is an ordinary outcome. */
void native_txn_error(const struct answer *a, struct response *out)
{
	if (a->error == ERR_CONDITION && a->result.error == ERR_CONDITION)
		native_render_txn(a, out);
	else
		native_error(a, out);
}
