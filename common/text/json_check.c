#define _GNU_SOURCE /* qsort_r */
#include "common/text/json_check.h"

#include <assert.h>
#include <stdio.h>
#include <sys/param.h>

#include "common/text/json_doc.h"
#include "common/text/json_scan.h"
#include "common/text/json_string.h"

#define SHOWN_NAME_BYTES_MOST 80

struct json_checker {
	struct bytes text;
	struct json_checked result; /* `end` is the place of the next token */
	struct buf names; /* the offsets of the names in the open objects, as uint32_t */
	size_t depth;
	struct {
		uint32_t names; /* bytes of `names` before this container */
		char closing;
	} open[JSON_DEPTH_MOST];
};

/* Moves to the next token, and returns the text from there on. */
static struct bytes reach_json_token(struct json_checker *c)
{
	const struct bytes rest = json_skip_blanks(bytes_from(c->text, c->result.end));

	c->result.end = c->text.size - rest.size;
	return rest;
}

static bool take_json_mark(struct json_checker *c, char mark)
{
	const bool is_there = json_begins_with(reach_json_token(c), mark);

	c->result.end += is_there;
	return is_there;
}

static bool refuse_json_token(struct json_checker *c, const char *otherwise)
{
	const char *usual = c->result.end == c->text.size ? "it is cut off, or lacks a closing bracket"
							  : json_usual_mistake(c->text, c->result.end);

	snprintf(c->result.mistake, sizeof(c->result.mistake), "%s", usual != NULL ? usual : otherwise);
	return false;
}

static bool check_json_scalar(struct json_checker *c)
{
	const struct bytes rest = reach_json_token(c);
	const size_t size = rest.size > 0 ? json_token_size(rest) : 0;
	const bool is_literal_string = size >= 2 && rest.data[0] == '"' && rest.data[size - 1] == '"' &&
				       text_literal_bytes(bytes_from(rest, 1)) == size - 2;
	json_error_t error;

	if (size == 0)
		return refuse_json_token(c, "");
	if (!is_literal_string) {
		json_t *scalar = json_loadb((const char *)rest.data, size,
		    JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &error);

		if (scalar == NULL)
			return refuse_json_token(
			    c, error.text[0] != '\0' ? error.text : "a string is too large for the memory");
		json_decref(scalar);
	}
	c->result.end += size;
	return true;
}

static bool check_json_name(struct json_checker *c)
{
	uint32_t at;

	if (!json_begins_with(reach_json_token(c), '"'))
		return refuse_json_token(c, "a name in double quotation marks is expected");
	at = (uint32_t)c->result.end;
	buf_append(&c->names, bytes_of(&at, sizeof(at)));
	return check_json_scalar(c) && (take_json_mark(c, ':') || refuse_json_token(c, "':' is expected"));
}

static struct bytes json_name_at(const struct bytes *text, uint32_t at)
{
	return bytes_of(text->data + at, json_token_size(bytes_from(*text, at)));
}

static int compare_json_names(const void *a, const void *b, void *text)
{
	return bytes_compare(
	    json_name_at(text, *(const uint32_t *)a), json_name_at(text, *(const uint32_t *)b));
}

static bool close_json_container(struct json_checker *c)
{
	const size_t before = c->open[--c->depth].names, count = (c->names.size - before) / sizeof(uint32_t);
	uint32_t *names = count > 1 ? (void *)(c->names.data + before) : NULL;

	c->names.size = before;
	if (names == NULL)
		return true;
	qsort_r(names, count, sizeof(*names), compare_json_names, &c->text);
	for (size_t i = 1; i < count; i++) {
		const struct bytes name = json_name_at(&c->text, names[i]);

		if (bytes_equal(name, json_name_at(&c->text, names[i - 1]))) {
			c->result.end = MAX(names[i - 1], names[i]);
			snprintf(c->result.mistake, sizeof(c->result.mistake), "duplicate name %.*s",
			    (int)MIN(name.size, SHOWN_NAME_BYTES_MOST), (const char *)name.data);
			return false;
		}
	}
	return true;
}

/* Opens containers until it has passed a scalar, or stands before the end of an empty container. */
static bool enter_json_value(struct json_checker *c)
{
	while (take_json_mark(c, '{') || take_json_mark(c, '[')) {
		const char closing = (char)(c->text.data[c->result.end - 1] == '{' ? '}' : ']');

		if (c->depth == JSON_DEPTH_MOST) {
			snprintf(c->result.mistake, sizeof(c->result.mistake),
			    "it has more than %d levels of nesting", JSON_DEPTH_MOST);
			return false;
		}
		c->open[c->depth].names = (uint32_t)c->names.size;
		c->open[c->depth++].closing = closing;
		if (json_begins_with(reach_json_token(c), closing))
			return true;
		if (closing == '}' && !check_json_name(c))
			return false;
	}
	return check_json_scalar(c);
}

/* Closes containers until a further value is due, or none is open. */
static bool leave_json_value(struct json_checker *c)
{
	while (c->depth > 0) {
		const char closing = c->open[c->depth - 1].closing;

		if (take_json_mark(c, ','))
			return closing == ']' || check_json_name(c);
		if (!take_json_mark(c, closing))
			return refuse_json_token(
			    c, closing == ']' ? "',' or ']' is expected" : "',' or '}' is expected");
		if (!close_json_container(c))
			return false;
	}
	return true;
}

struct json_checked json_check(struct bytes text)
{
	/* Not zeroed as a whole, because `open` is large beside most texts. */
	struct json_checker c;

	assert(text.size <= UINT32_MAX);
	c.text = text.size > 0 ? text : bytes_text("");
	c.result = (struct json_checked){ 0 };
	c.names = (struct buf){ 0 };
	c.depth = 0;
	while (enter_json_value(&c) && leave_json_value(&c) && c.depth > 0)
		;
	buf_free(&c.names);
	return c.result;
}
