#include "worker/api/etcd/rpc/json_request.h"

#include <ctype.h>
#include <malloc.h>

#include "common/text/json_scan.h"

/* A Txn has up to 10,000 operations and as many compares. Each of its 128 levels takes three of JSON. */
#define REQUEST_VALUES_MAX 200000
#define REQUEST_DEPTH_MAX 512
/* No integer with fewer is beyond 2^63 - 1. */
#define LARGE_DIGITS_LEAST 19

/* The common mistakes have etcd's text. */
static const struct {
	const char *jansson, *go;
} syntax_errors[] = {
	{ "string or '}' expected near '", "looking for beginning of object key string" },
	{ "':' expected near '", "after object key" },
	{ "'}' expected near '", "after object key:value pair" },
	{ "']' expected near '", "after array element" },
	{ "invalid token near '", "looking for beginning of value" },
	{ "unexpected token near '", "looking for beginning of value" },
};

static enum grpc_code explain_syntax_error(struct buf *why, const json_error_t *error)
{
	buf_clear(why);
	if (json_error_code(error) == json_error_premature_end_of_input) {
		buf_append_text(why, "unexpected EOF");
		return GRPC_INVALID_ARGUMENT;
	}
	for (size_t i = 0; i < sizeof(syntax_errors) / sizeof(syntax_errors[0]); i++) {
		size_t size = strlen(syntax_errors[i].jansson);

		if (strncmp(error->text, syntax_errors[i].jansson, size) != 0 ||
		    !isgraph((uint8_t)error->text[size]))
			continue;
		buf_printf(why, "invalid character '%s%c' %s",
		    strchr("'\\", error->text[size]) != NULL ? "\\" : "", error->text[size],
		    syntax_errors[i].go);
		return GRPC_INVALID_ARGUMENT;
	}
	return etcd_fail_with(why, GRPC_INVALID_ARGUMENT, "the body is not JSON: line %d column %d: %s",
	    error->line, error->column, error->text);
}

/* The ids of members have 64 bits. The blank keeps such a string from passing for base64. */
static void quote_large_integers(struct bytes text, struct buf *to)
{
	size_t copied = 0;

	for (size_t at = 0; at < text.size; at++) {
		size_t end = at;

		if (text.data[at] == '"')
			at = json_string_end(text, at + 1);
		while (end < text.size && isdigit(text.data[end]))
			end++;
		if (end <= at)
			continue;
		if (end - at >= LARGE_DIGITS_LEAST && at > 0 &&
		    strchr(":,[ \t\r\n", text.data[at - 1]) != NULL) {
			buf_append(to, bytes_of(text.data + copied, at - copied));
			buf_printf(to, "\" %.*s\"", (int)(end - at), (const char *)text.data + at);
			copied = end;
		}
		at = end - 1;
	}
	buf_append(to, bytes_of(text.data + copied, text.size - copied));
}

static json_t *load_first_value(struct bytes text, json_error_t *error)
{
	return json_loadb((const char *)text.data, text.size,
	    JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK | JSON_ALLOW_NUL, error);
}

enum grpc_code json_request_load(struct bytes text, json_t **out, struct buf *why)
{
	struct json_extent x = json_extent_of(text);
	struct buf quoted = { 0 };
	json_error_t error;

	*out = NULL;
	if (x.depth > REQUEST_DEPTH_MAX)
		return etcd_fail_with(why, GRPC_INVALID_ARGUMENT,
		    "the body has %zu levels of nesting, the limit is %d", x.depth, REQUEST_DEPTH_MAX);
	if (x.values > REQUEST_VALUES_MAX)
		return etcd_fail_with(why, GRPC_RESOURCE_EXHAUSTED,
		    "the body has %zu JSON values, the limit is %d", x.values, REQUEST_VALUES_MAX);
	*out = load_first_value(text, &error);
	if (*out == NULL && json_error_code(&error) == json_error_numeric_overflow) {
		quote_large_integers(text, &quoted);
		*out = load_first_value(buf_bytes(&quoted), &error);
		buf_free(&quoted);
	}
	return *out != NULL ? GRPC_OK : explain_syntax_error(why, &error);
}

static void wipe_and_free(void *block)
{
	explicit_bzero(block, malloc_usable_size(block));
	free(block);
}

void json_request_wipe(bool on)
{
	json_set_alloc_funcs(malloc, on ? wipe_and_free : free);
}
