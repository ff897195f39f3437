#include "worker/api/json/json_body.h"

#include <stdlib.h>
#include <string.h>

#include "common/text/encoding.h"
#include "common/text/escape.h"
#include "common/text/json_scan.h"
#include "worker/api/json/json_load.h"

/* No route takes more than the largest batch. Each of its steps has 3 objects and 4 other values. */
#define VALUES_MAX 80000
#define CONTAINERS_MAX 32000
#define DEPTH_MAX 32
_Static_assert(
    VALUES_MAX > 7 * KV_TXN_STEPS_MAX && CONTAINERS_MAX > 3 * KV_TXN_STEPS_MAX, "a batch must fit");

static enum err refuse_extent(struct operation *op, enum err e, size_t sent, const char *unit, int limit)
{
	op->note.explain = true;
	return operation_refuse(op, e, "the body has %zu %s, the limit is %d", sent, unit, limit);
}

static enum err check_extent(struct operation *op, struct bytes text)
{
	struct json_extent x = json_extent_of(text);

	if (x.depth > DEPTH_MAX)
		return refuse_extent(op, ERR_BAD_REQUEST, x.depth, "levels of nesting", DEPTH_MAX);
	if (x.containers > CONTAINERS_MAX)
		return refuse_extent(
		    op, ERR_TOO_LARGE, x.containers, "JSON objects and arrays", CONTAINERS_MAX);
	return x.values > VALUES_MAX ? refuse_extent(op, ERR_TOO_LARGE, x.values, "JSON values", VALUES_MAX)
				     : ERR_OK;
}

/* op->why has the cause. Nobody can see it in the text, so it is told in every dialect. */
static enum err refuse_encoding(struct operation *op)
{
	op->note.explain = true;
	return operation_refuse(op, ERR_BAD_REQUEST, "the body: %s", buf_text(&op->why));
}

/* The parser has stopped behind the byte that it did not expect. */
static const char *cause_of_syntax_error(struct bytes text, const json_error_t *error)
{
	const size_t end = (size_t)error->position;
	const char *usual;

	if (text.size == 0)
		return "it is empty";
	if (end == 0 || end > text.size || json_error_code(error) == json_error_premature_end_of_input ||
	    strstr(error->text, "escape") != NULL)
		return error->text;
	usual = json_usual_mistake(text, end - 1);
	return usual != NULL ? usual : error->text;
}

static enum err refuse_json(struct operation *op, struct bytes text, const json_error_t *error)
{
	enum json_error_code code = json_error_code(error);
	const char *what = NULL;

	if (!encoding_check(text, 1, &op->why))
		return refuse_encoding(op);
	if (code == json_error_duplicate_key)
		what = "gives a name twice in one object";
	else if (code == json_error_null_character || code == json_error_null_byte_in_key)
		what = "has \\u0000 in a name";
	else if (code == json_error_numeric_overflow)
		what = "has a number beyond the limit, which is 9223372036854775807 (2^63-1) for integers";
	if (what == NULL)
		return operation_refuse(op, ERR_BAD_REQUEST, "the body is not JSON: line %d column %d: %s",
		    error->line, error->column, cause_of_syntax_error(text, error));
	op->note.explain = code == json_error_numeric_overflow;
	return operation_refuse(
	    op, ERR_BAD_REQUEST, "the body %s: line %d column %d", what, error->line, error->column);
}

/* Flags have 64 bits. An error is that of the text as it was sent. */
static json_t *load_with_large_flags(struct bytes text, size_t flags, json_error_t *error)
{
	json_t *document = json_load_text(text, flags, error);
	struct buf quoted = { 0 };

	if (document != NULL || json_error_code(error) != json_error_numeric_overflow)
		return document;
	json_quote_large(text, "flags", &quoted);
	document = json_load_text(buf_bytes(&quoted), flags, &(json_error_t){ 0 });
	buf_free(&quoted);
	return document;
}

enum err json_body(struct bytes body, size_t flags, struct operation *op, json_t **out)
{
	const struct bytes text = encoding_skip_mark(body);
	json_error_t error;
	enum err e;

	*out = NULL;
	buf_clear(&op->why);
	if ((e = check_extent(op, text)) != ERR_OK)
		return e;
	*out = load_with_large_flags(text, flags, &error);
	return *out != NULL ? ERR_OK : refuse_json(op, text, &error);
}

void json_put(json_t *document, size_t flags, struct buf *to)
{
	char *text = json_dumps(document, flags);

	if (text != NULL)
		escape_json(to, bytes_text(text));
	free(text);
	json_decref(document);
}
