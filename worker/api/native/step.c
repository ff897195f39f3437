#include "worker/api/native/step.h"

#include "worker/api/native/life.h"
#include "worker/api/native/range.h"

/* A GET sends the content type back as a header. */
static enum err take_content_type(struct operation *op, json_t *put, struct bytes *type)
{
	json_t *member = json_object_get(put, "content_type");
	bool good = member == NULL || json_is_string(member);

	*type = field_text(member);
	if (type->size > KV_CONTENT_TYPE_BYTES_MAX)
		return operation_refuse(op, ERR_BAD_REQUEST, "content_type has %zu bytes, the limit is %d",
		    type->size, KV_CONTENT_TYPE_BYTES_MAX);
	for (size_t i = 0; i < type->size; i++)
		good = good && type->data[i] >= ' ' && type->data[i] <= '~';
	if (!good)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "content_type must be a string of printable ASCII");
	return ERR_OK;
}

void native_drop_byline(json_t *put)
{
	static const char *const ignored[] = { "time", "by", "by64", "by_issuer", "expired" };

	for (size_t i = 0; i < countof(ignored); i++)
		json_object_del(put, ignored[i]);
}

enum err native_take_put(struct operation *op, json_t *put, struct buf *steps, struct outline *o)
{
	struct kv_step step = { .kind = STEP_PUT };
	struct buf value = { 0 };
	enum err e;

	native_drop_byline(put);
	if ((e = field_check_names(op, put,
		 FIELDS_KEY ", value, value64, ttl, lease, flags, content_type, previous")) == ERR_OK &&
	    (e = field_key(op, put)) == ERR_OK && (e = field_value(op, put, &value)) == ERR_OK &&
	    (e = life_of_object(op, put, &step)) == ERR_OK && (e = field_flags(op, put, &step)) == ERR_OK &&
	    (e = take_content_type(op, put, &step.content_type)) == ERR_OK &&
	    (e = field_switch(op, put, "previous", &o->shape.previous)) == ERR_OK) {
		o->kind = STEP_PUT;
		step.key = buf_bytes(&op->key);
		step.value = buf_bytes(&value);
		step.flags |= o->shape.previous ? KV_PREVIOUS : 0;
		kv_step_put(steps, &step);
	}
	buf_free(&value);
	return e;
}

enum err native_take_delete(struct operation *op, json_t *del, struct buf *steps, struct outline *o)
{
	struct extent extent = { 0 };
	enum err e;

	if ((e = field_check_names(op, del, FIELDS_KEY ", " FIELDS_RANGE ", limit, previous")) != ERR_OK ||
	    (e = field_key_or_range(op, del, &extent.scope)) != ERR_OK ||
	    (e = field_positive(op, del, "limit", &extent.limit)) != ERR_OK ||
	    (e = field_switch(op, del, "previous", &o->shape.previous)) != ERR_OK)
		return e;
	if (extent.scope == SCOPE_KEY && extent.limit > 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "limit is for a range, not for one key");
	o->kind = extent.scope == SCOPE_KEY ? STEP_DELETE : STEP_DELETE_RANGE;
	o->shape.more = extent.limit > 0;
	return native_add_delete(steps, op, &o->shape, &extent);
}

/* The revision in the query is the default. */
static enum err take_step_revision(struct operation *op, json_t *step, struct shape *shape)
{
	shape->as_of = op->note.shape.as_of;
	return field_positive(op, step, "revision", &shape->as_of);
}

enum err native_take_get(struct operation *op, json_t *get, struct buf *steps, struct outline *o)
{
	enum err e;

	if ((e = field_check_names(op, get, FIELDS_KEY ", revision")) != ERR_OK ||
	    (e = field_key(op, get)) != ERR_OK || (e = take_step_revision(op, get, &o->shape)) != ERR_OK)
		return e;
	o->kind = STEP_GET;
	native_add_get(steps, op, &o->shape);
	return ERR_OK;
}

enum err native_take_list(struct operation *op, json_t *list, struct buf *steps, struct outline *o)
{
	static const char names[] =
	    FIELDS_RANGE ", after, after64, limit, reverse, keys, count, revision, separator, separator64";
	struct extent extent = { 0 };
	enum err e;

	if ((e = field_check_names(op, list, names)) != ERR_OK ||
	    (e = field_range(op, list, &extent.scope)) != ERR_OK ||
	    (e = field_bound(op, list, "after", &op->after)) != ERR_OK ||
	    (e = field_bound(op, list, "separator", &op->separator)) != ERR_OK ||
	    (e = field_positive(op, list, "limit", &extent.limit)) != ERR_OK ||
	    (e = field_switch(op, list, "reverse", &extent.reverse)) != ERR_OK ||
	    (e = field_switch(op, list, "keys", &o->shape.keys_only)) != ERR_OK ||
	    (e = field_switch(op, list, "count", &o->shape.count)) != ERR_OK ||
	    (e = take_step_revision(op, list, &o->shape)) != ERR_OK)
		return e;
	o->kind = STEP_RANGE;
	o->shape.folders =
	    json_object_get(list, "separator") != NULL || json_object_get(list, "separator64") != NULL;
	return native_add_list(steps, op, &o->shape, &extent);
}
