#include "worker/api/native/compare.h"

#include "common/text/text.h"

#define TARGETS "create, modify, version, lease, value, value64, exists"

enum operand { OPERAND_NUMBER, OPERAND_ID, OPERAND_TEXT, OPERAND_BASE64, OPERAND_SWITCH };

static const struct target {
	const char *name;
	enum kv_target target;
	enum operand operand;
} targets[] = {
	{ "create", TARGET_CREATE, OPERAND_NUMBER },
	{ "modify", TARGET_MODIFY, OPERAND_NUMBER },
	{ "version", TARGET_VERSION, OPERAND_NUMBER },
	{ "lease", TARGET_LEASE, OPERAND_ID },
	{ "value", TARGET_VALUE, OPERAND_TEXT },
	{ "value64", TARGET_VALUE, OPERAND_BASE64 },
	{ "exists", TARGET_VERSION, OPERAND_SWITCH },
};

/* Returns NULL unless the compare has exactly one target. */
static const struct target *find_compare_target(json_t *compare)
{
	const struct target *found = NULL;

	for (size_t i = 0; i < countof(targets); i++) {
		if (json_object_get(compare, targets[i].name) == NULL)
			continue;
		if (found != NULL)
			return NULL;
		found = &targets[i];
	}
	return found;
}

/* Sets the relation of an object such as {"=":5}, and returns its operand. NULL: it has another form. */
static json_t *take_relation(json_t *object, struct kv_guard *g)
{
	static const char *const signs[] = { [RELATION_EQUAL] = "=",
		[RELATION_UNEQUAL] = "!=",
		[RELATION_LESS] = "<",
		[RELATION_GREATER] = ">" };
	json_t *operand;

	for (g->relation = RELATION_EQUAL; g->relation <= RELATION_GREATER; g->relation++)
		if ((operand = json_object_get(object, signs[g->relation])) != NULL)
			return json_object_size(object) == 1 ? operand : NULL;
	return NULL;
}

static enum err take_number_operand(
    struct operation *op, const struct target *t, json_t *operand, uint64_t *number)
{
	if (json_is_integer(operand) && json_integer_value(operand) >= 0)
		*number = (uint64_t)json_integer_value(operand);
	else if (t->operand != OPERAND_ID)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "%s must be compared with a whole number, at least 0", t->name);
	else if (!text_signed_number(field_text(operand), number))
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "%s must be compared with a decimal id below 2^63", t->name);
	return ERR_OK;
}

/* Only an absent key has version 0. */
static enum err take_existence(struct operation *op, json_t *compare, struct kv_guard *g)
{
	bool exists = false;
	enum err e = field_switch(op, compare, "exists", &exists);

	g->relation = exists ? RELATION_GREATER : RELATION_EQUAL;
	return e;
}

static enum err take_comparison(struct operation *op, json_t *compare, struct kv_guard *g, struct buf *value)
{
	const struct target *t = find_compare_target(compare);
	json_t *operand;
	enum err e;

	if (t == NULL)
		return operation_refuse(op, ERR_BAD_REQUEST, "it needs exactly one of " TARGETS);
	g->target = (uint8_t)t->target;
	if (t->operand == OPERAND_SWITCH)
		return take_existence(op, compare, g);
	if ((operand = take_relation(json_object_get(compare, t->name), g)) == NULL)
		return operation_refuse(
		    op, ERR_BAD_REQUEST, "%s must be an object with exactly one of =, !=, <, >", t->name);
	if (t->target != TARGET_VALUE) {
		e = take_number_operand(op, t, operand, &g->number);
		if (g->number > KV_LEASE_ID_MAX)
			g->target = TARGET_SIGNED_LEASE;
		return e;
	}
	e = field_decode(op, operand, "value", t->operand == OPERAND_BASE64, value);
	return e != ERR_OK ? e : operation_check_value(op, value->size);
}

static enum err take_lock_compare(struct operation *op, json_t *compare, struct buf *guards)
{
	uint64_t token = 0;
	enum err e;

	if ((e = field_check_names(op, compare, "lock, lock64, token")) != ERR_OK ||
	    (e = field_optional(op, compare, "lock", &op->key)) != ERR_OK ||
	    (e = operation_check_lock(op, buf_bytes(&op->key), false)) != ERR_OK ||
	    (e = field_positive(op, compare, "token", &token)) != ERR_OK)
		return e;
	if (token == 0)
		return operation_refuse(op, ERR_BAD_REQUEST, "it needs the token that must hold the lock");
	kv_guard(guards, GUARD_LOCK, buf_bytes(&op->key), token);
	return ERR_OK;
}

enum err native_take_compare(struct operation *op, json_t *compare, struct buf *guards)
{
	struct kv_guard g = { .kind = GUARD_COMPARE };
	struct buf value = { 0 };
	enum kv_scope scope;
	enum err e;

	if (json_object_get(compare, "lock") != NULL || json_object_get(compare, "lock64") != NULL)
		return take_lock_compare(op, compare, guards);
	if ((e = field_check_names(op, compare, FIELDS_KEY ", " FIELDS_RANGE ", " TARGETS)) == ERR_OK &&
	    (e = field_key_or_range(op, compare, &scope)) == ERR_OK &&
	    (e = take_comparison(op, compare, &g, &value)) == ERR_OK) {
		g.scope = (uint8_t)scope;
		g.key = buf_bytes(&op->key);
		g.to = buf_bytes(&op->to);
		g.value = buf_bytes(&value);
		kv_guard_put(guards, &g);
	}
	buf_free(&value);
	return e;
}
