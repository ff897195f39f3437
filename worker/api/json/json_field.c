#include "worker/api/json/json_field.h"

#include <stdio.h>
#include <string.h>

#include "common/text/base64.h"
#include "worker/api/json/json_body.h"
#include "worker/api/native/range.h"
#include "common/text/text.h"

#define NAME_BYTES_MAX 40

static bool is_among_names(const char *name, const char *names)
{
	while (*names != '\0') {
		size_t size = strcspn(names, ",");

		if (bytes_equal(bytes_of(names, size), bytes_text(name)))
			return true;
		names += size + strspn(names + size, ", ");
	}
	return false;
}

enum err field_check_names(struct operation *op, json_t *object, const char *names)
{
	if (!json_is_object(object))
		return operation_refuse(op, ERR_BAD_REQUEST, "it must be an object; it may have %s", names);
	for (void *i = json_object_iter(object); i != NULL; i = json_object_iter_next(object, i)) {
		const char *name = json_object_iter_key(i);

		if (!is_among_names(name, names))
			return operation_refuse(op, ERR_BAD_REQUEST,
			    "the member %s is unknown; it may have %s",
			    strlen(name) <= NAME_BYTES_MAX ? name : "with the long name", names);
	}
	return ERR_OK;
}

enum err field_take_body(struct operation *op, struct bytes body, const char *names,
    enum err (*take)(struct operation *op, json_t *object))
{
	json_t *object;
	enum err e = json_body(body.size > 0 ? body : bytes_text("{}"), JSON_ALLOW_NUL, op, &object);

	if (e != ERR_OK)
		return e;
	if ((e = field_check_names(op, object, names)) != ERR_OK || (e = take(op, object)) != ERR_OK)
		e = operation_refuse(op, e, "the body: %s", buf_text(&op->why));
	json_decref(object);
	return e;
}

struct bytes field_text(json_t *string)
{
	return bytes_of(json_string_value(string), json_string_length(string));
}

bool field_is(json_t *string, const char *word)
{
	return bytes_equal(field_text(string), bytes_text(word));
}

enum err field_decode(struct operation *op, json_t *string, const char *name, bool base64, struct buf *to)
{
	buf_clear(to);
	if (!json_is_string(string))
		return operation_refuse(op, ERR_BAD_REQUEST, "%s must be a string", name);
	if (!base64)
		buf_append(to, field_text(string));
	else if (!text_base64_decode(field_text(string), to))
		return operation_refuse(op, ERR_BAD_REQUEST, "%s64 is not base64", name);
	return ERR_OK;
}

static json_t *find_encoded(json_t *object, const char *name)
{
	char name64[NAME_BYTES_MAX];

	snprintf(name64, sizeof(name64), "%s64", name);
	return json_object_get(object, name64);
}

static bool has_bytes(json_t *object, const char *name)
{
	return json_object_get(object, name) != NULL || find_encoded(object, name) != NULL;
}

static enum err take_bytes(struct operation *op, json_t *object, const char *name, struct buf *to)
{
	json_t *text = json_object_get(object, name), *encoded = find_encoded(object, name);

	if ((text != NULL) == (encoded != NULL))
		return operation_refuse(op, ERR_BAD_REQUEST, "it needs either %s or %s64", name, name);
	return field_decode(op, text != NULL ? text : encoded, name, text == NULL, to);
}

enum err field_key(struct operation *op, json_t *object)
{
	enum err e = take_bytes(op, object, "key", &op->key);

	return e != ERR_OK ? e : operation_check_key(op, buf_bytes(&op->key), false);
}

enum err field_value(struct operation *op, json_t *object, struct buf *to)
{
	enum err e = take_bytes(op, object, "value", to);

	return e != ERR_OK ? e : operation_check_value(op, to->size);
}

enum err field_optional(struct operation *op, json_t *object, const char *name, struct buf *to)
{
	buf_clear(to);
	return has_bytes(object, name) ? take_bytes(op, object, name, to) : ERR_OK;
}

enum err field_bound(struct operation *op, json_t *object, const char *name, struct buf *to)
{
	enum err e;

	if ((e = field_optional(op, object, name, to)) != ERR_OK)
		return e;
	return to->size == 0 ? ERR_OK : operation_check_key(op, buf_bytes(to), false);
}

static bool has_interval(json_t *object)
{
	return has_bytes(object, "from") || has_bytes(object, "to");
}

enum err field_range(struct operation *op, json_t *object, enum kv_scope *scope)
{
	enum err e;

	if ((e = native_range_scope(op, has_bytes(object, "prefix"), has_interval(object), scope)) !=
		ERR_OK ||
	    (e = field_bound(op, object, *scope == SCOPE_PREFIX ? "prefix" : "from", &op->key)) != ERR_OK ||
	    (e = field_bound(op, object, "to", &op->to)) != ERR_OK)
		return e;
	return native_range_check_order(op);
}

enum err field_key_or_range(struct operation *op, json_t *object, enum kv_scope *scope)
{
	bool range = has_bytes(object, "prefix") || has_interval(object);

	if (range == has_bytes(object, "key"))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "it needs either key, or prefix, or from and to");
	if (range)
		return field_range(op, object, scope);
	*scope = SCOPE_KEY;
	buf_clear(&op->to);
	return field_key(op, object);
}

enum err field_flags(struct operation *op, json_t *object, struct kv_step *put)
{
	json_t *member = json_object_get(object, "flags");
	uint64_t flags = (uint64_t)json_integer_value(member);

	if (member != NULL && (json_is_integer(member) ? json_integer_value(member) < 0
						       : !text_number(field_text(member), &flags)))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "flags must be a decimal number from 0 to 2^64-1");
	kv_step_set_flags(put, flags);
	return ERR_OK;
}

enum err field_switch(struct operation *op, json_t *object, const char *name, bool *on)
{
	json_t *member = json_object_get(object, name);

	if (member == NULL)
		return ERR_OK;
	if (!json_is_boolean(member))
		return operation_refuse(op, ERR_BAD_REQUEST, "%s must be true or false", name);
	*on = json_is_true(member);
	return ERR_OK;
}

enum err field_positive(struct operation *op, json_t *object, const char *name, uint64_t *number)
{
	json_t *member = json_object_get(object, name);

	if (member == NULL)
		return ERR_OK;
	if (!json_is_integer(member) || json_integer_value(member) < 1)
		return operation_refuse(op, ERR_BAD_REQUEST, "%s must be a whole number, at least 1", name);
	*number = (uint64_t)json_integer_value(member);
	return ERR_OK;
}
