#include "worker/api/etcd/rpc/json_request.h"

#include "common/text/json_scan.h"
#include "worker/api/json/json_load.h"

/* A Txn has up to 10,000 operations and as many compares. Each of its 128 levels takes three of JSON. */
#define REQUEST_VALUES_MAX 200000
#define REQUEST_DEPTH_MAX 512

/* The common mistakes have etcd's text. */
static enum grpc_code explain_syntax_error(const json_error_t *error, struct buf *why)
{
	char unexpected;
	const char *context = json_go_context(error, &unexpected);

	buf_clear(why);
	if (json_error_code(error) == json_error_premature_end_of_input)
		buf_append_text(why, "unexpected EOF");
	else if (context != NULL)
		buf_printf(why, "invalid character '%s%c' %s", strchr("'\\", unexpected) != NULL ? "\\" : "",
		    unexpected, context);
	else
		etcd_fail_with(why, GRPC_INVALID_ARGUMENT, "the body is not JSON: line %d column %d: %s",
		    error->line, error->column, error->text);
	return GRPC_INVALID_ARGUMENT;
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
	/* The ids of members have 64 bits. */
	if (*out == NULL && json_error_code(&error) == json_error_numeric_overflow) {
		json_quote_large(text, NULL, &quoted);
		*out = load_first_value(buf_bytes(&quoted), &error);
		buf_free(&quoted);
	}
	return *out != NULL ? GRPC_OK : explain_syntax_error(&error, why);
}
